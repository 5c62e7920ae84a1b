{{- define "insi.objects.tenants" -}}
{{- $rules := dict }}
{{- range include "insi.tenants" . | fromJsonArray }}
{{- with .keyFrom }}
{{- if not (include "insi.lacksNamespace" (list $ .namespace)) }}
{{- $_ := set $rules .namespace (append (get $rules .namespace | default list) (list "secrets" .name "get")) }}
{{- end }}
{{- end }}
{{- with .secret }}
{{- if not (include "insi.lacksNamespace" (list $ .namespace)) }}
{{- $_ := set $rules .namespace (append (get $rules .namespace | default list) (list "secrets" .name "get" "patch")) }}
---
# The address and the API key for an application. The reconciler writes its content.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name | toYaml }}
  namespace: {{ .namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list $ "tenant") | nindent 4 }}
  # Applications may still use it after the values have changed, and a copy of the release can name the same Secret.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
type: Opaque
{{- end }}
{{- end }}
{{- end }}
{{- range include "insi.caConfigMaps" . | fromJsonArray }}
{{- if not (include "insi.lacksNamespace" (list $ .namespace)) }}
{{- $_ := set $rules .namespace (append (get $rules .namespace | default list) (list "configmaps" .name "get" "patch")) }}
---
# The CA for applications without a Secret. The reconciler writes its content.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .name | toYaml }}
  namespace: {{ .namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list $ "tenant") | nindent 4 }}
{{- end }}
{{- end }}
{{- /* Releases with the same name in different namespaces can have tenants in the same one. */}}
{{- $name := printf "%s-tenants.%s" (include "insi.fullname" .) .Release.Namespace }}
{{- range $namespace, $objects := $rules }}
---
# The reconciler cannot create Secrets, because it could then get a token for any service account in the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list $ "tenant") | nindent 4 }}
rules:
  {{- range uniq $objects }}
  - apiGroups: ['']
    resources: [{{ first . }}]
    resourceNames: [{{ index . 1 | toYaml }}]
    verbs: [{{ slice . 2 | join ", " }}]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list $ "tenant") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "insi.reconciler" $ }}
    namespace: {{ $.Release.Namespace | toYaml }}
{{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.tenants") -}}
