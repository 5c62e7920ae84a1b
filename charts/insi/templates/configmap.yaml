{{- define "insi.objects.configmap" -}}
{{- include "insi.validate" . -}}
{{- $name := include "insi.fullname" . -}}
{{- $domain := printf "%s.%s.svc.%s" (include "insi.headless" .) .Release.Namespace .Values.service.clusterDomain -}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace $name | default dict -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
data:
  {{- /* After the installation, the reconciler manages this field. */}}
  {{- if and .Values.reconciler.enabled (dig "data" "cluster.yaml" "" $live) }}
  cluster.yaml: {{ get $live.data "cluster.yaml" | toJson }}
  {{- else }}
  cluster.yaml: |
    # The nodes of the cluster. All other options are in the environment of the pods.
    defaultLeader: {{ $name }}-0
    nodes:
      {{- range $ordinal := until (include "insi.replicas" . | int | max 1 | int) }}
      {{- $node := printf "%s-%d" $name $ordinal }}
      {{ $node }}:
        clientDomain: {{ $node }}.{{ $domain }}
        {{- range $port, $number := include "insi.filePorts" $ | fromYaml }}
        {{ $port }}Binding: :{{ $number }}
        {{- end }}
        raftAdvertise: {{ $node }}.{{ $domain }}:7000
      {{- end }}
  {{- end }}
  {{- if or (include "insi.tenants" . | fromJsonArray) (include "insi.deletedTenants" . | fromJsonArray) }}
  # Only the reconciler and `insid restore` read this.
  tenants.json: |
    {{- include "insi.tenantList" . | nindent 4 }}
  {{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.configmap") -}}
