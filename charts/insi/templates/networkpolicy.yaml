{{- define "insi.objects.networkpolicy" -}}
{{- if .Values.networkPolicy.enabled }}
{{- $ports := include "insi.ports" . | fromYaml }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "insi.fullname" . }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "insi.selector" (list . "server") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  # Ports are numbers, because some network plug-ins look up their names in the pods of the sender.
  ingress:
    - ports:
        - port: {{ $ports.raft }}
      from:
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "server") | nindent 14 }}
    - ports:
        - port: {{ $ports.public }}
        {{- with $ports.redis }}
        - port: {{ . }}
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list $ "test") | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - port: {{ $ports.private }}
      from:
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "server") | nindent 14 }}
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "test") | nindent 14 }}
        {{- if .Values.reconciler.enabled }}
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "reconciler") | nindent 14 }}
        {{- end }}
        {{- if .Values.backup.enabled }}
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "backup") | nindent 14 }}
        {{- end }}
        {{- if .Values.backup.archiveLog }}
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "archive") | nindent 14 }}
        {{- end }}
        {{- with .Values.networkPolicy.administration }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    - ports:
        - port: {{ $ports.ops }}
      {{- with .Values.networkPolicy.metrics }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  egress:
    # DNS. Many network plug-ins check the port of the DNS pods, which is 5353 on OpenShift, 8053 on Gardener and 1053 in vcluster.
    - ports:
        {{- range $port := list 53 5353 8053 1053 }}
        - port: {{ $port }}
          protocol: UDP
        - port: {{ $port }}
          protocol: TCP
        {{- end }}
    - ports:
        - port: {{ $ports.raft }}
        - port: {{ $ports.private }}
      to:
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "server") | nindent 14 }}
    {{- if .Values.reconciler.enabled }}
    - ports:
        - port: {{ $ports.ops }}
      to:
        - podSelector:
            matchLabels:
              {{- include "insi.selector" (list . "reconciler") | nindent 14 }}
    {{- end }}
{{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.networkpolicy") -}}
