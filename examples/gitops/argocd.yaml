# Insi with Argo CD 3.2 or newer. See docs/reference/GITOPS.md.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: insi
  namespace: argocd
  annotations:
    # Otherwise, the defaults that Kubernetes adds to ExternalSecrets can count as differences.
    argocd.argoproj.io/compare-options: ServerSideDiff=true
spec:
  # The project must allow the namespaces of the tenants too.
  project: default
  destination:
    server: https://kubernetes.default.svc
    namespace: insi
  sources:
    - repoURL: registry.example.org/charts
      chart: insi
      targetRevision: 0.9.0
      helm:
        releaseName: insi
        # Keep the values in a file. A sync that is being retried sees new commits, but no changes to this Application.
        valueFiles: [$git/insi/values.yaml]
    - repoURL: https://git.example.org/platform.git
      targetRevision: main
      ref: git
  syncPolicy:
    # With selfHeal and CreateNamespace, a deleted namespace comes back.
    automated: { prune: true, selfHeal: true }
    syncOptions: [CreateNamespace=true, ServerSideApply=true]
    # A sync fails while the namespace is being deleted, or a tenant's is missing. By default, Argo CD gives up until the next commit.
    retry:
      limit: -1
      refresh: true
      backoff: { maxDuration: 1m }
