# Insi with Flux 2.8 or newer. kustomization.yaml adds the values. See docs/reference/GITOPS.md.
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: insi
  namespace: flux-system
spec:
  interval: 1h
  url: oci://registry.example.org/charts/insi
  ref: { tag: 0.9.0 }
  layerSelector:
    mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
    operation: copy
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: insi
  namespace: flux-system
spec:
  interval: 1m
  chartRef: { kind: OCIRepository, name: insi }
  valuesFrom: [{ kind: ConfigMap, name: insi-values }]
  releaseName: insi
  targetNamespace: insi
  # If the namespace is deleted, Helm's record goes with it, so Flux installs the release again.
  storageNamespace: insi
  # A restore can take longer than any timeout. Flux tries again until the nodes are ready, and never uninstalls or rolls back.
  install:
    createNamespace: true
    strategy: { name: RetryOnFailure, retryInterval: 1m }
    # Otherwise, Flux gives up if the namespace is deleted before the first attempt has succeeded.
    remediation: { retries: -1 }
  upgrade:
    strategy: { name: RetryOnFailure, retryInterval: 1m }
  # Creates deleted objects again, such as a tenant's Secret.
  driftDetection: { mode: enabled }
  # The chart leaves out what it cannot create yet, and says so in this annotation. Flux then tries again until nothing is missing.
  waitStrategy: { name: poller }
  healthCheckExprs:
    - apiVersion: v1
      kind: ConfigMap
      failed: metadata.?annotations[?'insi.io/missing'].orValue('') != ''
      current: 'true'
