{{- define "insi.objects.services" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "insi.headless" . }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must be able to find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "insi.selector" (list . "server") | nindent 4 }}
  ports:
    {{- range $name, $port := include "insi.ports" . | fromYaml }}
    - name: {{ $name }}
      port: {{ $port }}
      targetPort: {{ $name }}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "insi.fullname" . }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "insi.selector" (list . "server") | nindent 4 }}
  ports:
    - name: public
      port: {{ .Values.service.port }}
      targetPort: public
    {{- if eq .Values.service.type "ClusterIP" }}
    - name: private
      port: 8081
      targetPort: private
    {{- end }}
    {{- if and .Values.redis.enabled (or .Values.redis.external (eq .Values.service.type "ClusterIP")) }}
    - name: redis
      port: 6379
      targetPort: redis
    {{- end }}
{{- if .Values.redis.enabled }}
---
# Has the Redis port inside the cluster, whatever the type of the main service is.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "insi.internal" . }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
spec:
  type: ClusterIP
  selector:
    {{- include "insi.selector" (list . "server") | nindent 4 }}
  ports:
    - name: public
      port: {{ .Values.service.port }}
      targetPort: public
    - name: redis
      port: 6379
      targetPort: redis
{{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.services") -}}
