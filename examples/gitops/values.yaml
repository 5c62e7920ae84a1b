# The values of a production cluster, for argocd.yaml and flux.yaml. See docs/reference/GITOPS.md.
replicaCount: 3
image:
  registry: registry.example.org
persistence:
  size: 20Gi
secret:
  existingSecret: insi-instance

# Each node gets its own machine, and a new disk if its local one is deleted with that machine.
pod:
  requireSpread: true
reconciler:
  replaceLostDisks: true

tenants:
  shop:
    limits: { disk: 4Gi, memory: 128Mi }
    secret: { namespace: shop, name: shop-insi }
  blog:
    limits: { disk: 1Gi, memory: 64Mi }
    secret: { namespace: blog, name: blog-insi }

backup:
  enabled: true
  archiveLog: true
  location: s3://backups/insi/
  envFrom: [{ secretRef: { name: insi-s3 } }]
  encryption: { existingSecret: insi-backup-key }
  restore: latest

monitoring:
  enabled: true
  labels: { release: prometheus }

# The Secrets must come back with the namespace. Here, the External Secrets Operator copies them from the store `vault`.
extraObjects:
  # Has instanceSecret, from `openssl rand -base64 32`.
  - apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: { name: insi-instance, namespace: '{{ .Release.Namespace }}' }
    spec:
      secretStoreRef: { kind: ClusterSecretStore, name: vault }
      dataFrom: [{ extract: { key: insi/instance } }]
  # Has AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and, outside AWS, AWS_ENDPOINT_URL_S3.
  - apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: { name: insi-s3, namespace: '{{ .Release.Namespace }}' }
    spec:
      secretStoreRef: { kind: ClusterSecretStore, name: vault }
      dataFrom: [{ extract: { key: insi/s3 } }]
  # Has key, from `age-keygen`. Without it, nothing can be restored.
  - apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: { name: insi-backup-key, namespace: '{{ .Release.Namespace }}' }
    spec:
      secretStoreRef: { kind: ClusterSecretStore, name: vault }
      dataFrom: [{ extract: { key: insi/backup-key } }]
