{{- define "insi.objects.certificate" -}}
{{- if .Values.tls.certManager.issuerRef.name }}
{{- $name := include "insi.fullname" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $headless := printf "%s.%s" (include "insi.headless" .) .Release.Namespace }}
# Created even if the CRDs are missing, so that helm reports an error. Otherwise the pods would wait forever for a Secret.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
spec:
  secretName: {{ include "insi.tlsSecret" . | toYaml }}
  issuerRef:
    name: {{ .Values.tls.certManager.issuerRef.name | toYaml }}
    kind: {{ .Values.tls.certManager.issuerRef.kind | toYaml }}
    group: {{ .Values.tls.certManager.issuerRef.group | toYaml }}
  # The format in which cert-manager stores durations. Otherwise Argo CD would always see a difference.
  duration: 2160h0m0s
  renewBefore: 720h0m0s
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  usages: [digital signature, key encipherment, server auth]
  commonName: {{ $name }}
  dnsNames:
    - localhost
    - {{ $name }}
    - {{ $service }}
    - {{ $service }}.svc
    - {{ $service }}.svc.{{ .Values.service.clusterDomain }}
    {{- if .Values.redis.enabled }}
    - {{ include "insi.internal" . }}.{{ .Release.Namespace }}.svc.{{ .Values.service.clusterDomain }}
    {{- end }}
    - '*.{{ $headless }}.svc'
    - '*.{{ $headless }}.svc.{{ .Values.service.clusterDomain }}'
    {{- with .Values.tls.certManager.dnsNames }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.certificate") -}}
