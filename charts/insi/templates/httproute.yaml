{{- define "insi.objects.httproute" -}}
{{- if .Values.httpRoute.enabled }}
{{- $name := include "insi.fullname" . }}
# The defaults of the Gateway API are written out. Otherwise Argo CD would always see a difference.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
  {{- with .Values.httpRoute.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs:
    {{- range .Values.httpRoute.parentRefs }}
    - {{ mergeOverwrite (dict "group" "gateway.networking.k8s.io" "kind" "Gateway") . | toJson }}
    {{- end }}
  {{- with .Values.httpRoute.hostnames }}
  hostnames:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - matches:
        - path: { type: PathPrefix, value: / }
      backendRefs:
        - group: ''
          kind: Service
          name: {{ $name }}
          port: {{ .Values.service.port }}
          weight: 1
      {{- with .Values.httpRoute.requestTimeout }}
      timeouts:
        request: {{ . }}
      {{- end }}
{{- if .Values.tls.enabled }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
spec:
  targetRefs:
    - group: ''
      kind: Service
      name: {{ $name }}
      sectionName: public
  validation:
    hostname: {{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.service.clusterDomain }}
    {{- with .Values.httpRoute.caConfigMap }}
    caCertificateRefs:
      - group: ''
        kind: ConfigMap
        name: {{ toYaml . }}
    {{- else }}
    wellKnownCACertificates: System
    {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.httproute") -}}
