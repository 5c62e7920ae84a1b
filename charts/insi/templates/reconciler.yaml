{{- define "insi.objects.reconciler" -}}
{{- if .Values.reconciler.enabled }}
{{- $set := include "insi.fullname" . }}
{{- $name := include "insi.reconciler" . }}
{{- /* Includes the pods that `kubectl scale` may add. */}}
{{- $pods := list }}
{{- range until (include "insi.replicas" . | int | max 9 | int) }}{{ $pods = append $pods (printf "%s-%d" $set .) }}{{ end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
automountServiceAccountToken: false
---
# Permissions are limited to object names where Kubernetes supports it. Separate Roles name the Secrets of tenants.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
rules:
  # `patch` stops a rollout whose values fail.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $set }}]
    verbs: [get, list, watch, patch]
  - apiGroups: ['']
    resources: [pods]
    verbs: [get, list, watch]
  # An annotation makes the kubelet deliver a change of the ServiceAccounts at once.
  - apiGroups: ['']
    resources: [pods]
    resourceNames: [{{ join ", " $pods }}]
    verbs: [patch]
  # Lets a change reach a node that is down before the others. The PodDisruptionBudget protects the pods that are ready.
  - apiGroups: ['']
    resources: [pods/eviction]
    resourceNames: [{{ join ", " $pods }}]
    verbs: [create]
  {{- if .Values.reconciler.replaceLostDisks }}
  - apiGroups: ['']
    resources: [persistentvolumeclaims]
    resourceNames: [data-{{ join ", data-" $pods }}]
    verbs: [get, delete]
  {{- end }}
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [{{ $set }}]
    verbs: [get, list, watch, patch]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [{{ $set }}-status, {{ $set }}-identity]
    verbs: [get, patch]
  {{- if .Values.backup.enabled }}
  - apiGroups: [batch]
    resources: [cronjobs]
    resourceNames: [{{ $set }}-backup]
    verbs: [get]
  {{- end }}
  # Determines which reconciler is active. Not an object of the chart, because Argo CD never applies Leases. Server-side apply can create
  # an object with a permission for its name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $name }}]
    verbs: [create, get, patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace | toYaml }}
{{- if .Values.reconciler.replaceLostDisks }}
---
# Shows whether a volume was on a machine that is deleted.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}.{{ .Release.Namespace }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
rules:
  - apiGroups: ['']
    resources: [nodes]
    verbs: [list]
  - apiGroups: ['']
    resources: [persistentvolumes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}.{{ .Release.Namespace }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}.{{ .Release.Namespace }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace | toYaml }}
{{- end }}
---
# For `kubectl wait configmap/{{ $set }}-status --for=jsonpath='{.data.Available}'=True`. The reconciler writes its content.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $set }}-status
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
  annotations:
    insi.io/if-empty: Without data here, the reconciler has not started. Check its image and your quotas with `kubectl -n {{ .Release.Namespace }} events --types=Warning`.
{{- if .Values.persistence.enabled }}
---
# The cluster ID, written once by the reconciler. It prevents nodes from bootstrapping another cluster. Like the disks, it is kept
# when the release is uninstalled. It must never have data here, because a rollback would bring back the ID of an earlier cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $set }}-identity
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{- end }}
---
# Tells a pod that is stopping whether the StatefulSet still needs it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
spec:
  type: ClusterIP
  selector:
    {{- include "insi.selector" (list . "reconciler") | nindent 4 }}
  ports:
    - name: ops
      port: 9090
      targetPort: ops
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
spec:
  replicas: {{ .Values.reconciler.replicas }}
  selector:
    matchLabels:
      {{- include "insi.selector" (list . "reconciler") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "insi.podLabels" (list . "reconciler") | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 30
      {{- include "insi.movablePod" . | nindent 6 }}
      {{- if gt (int .Values.reconciler.replicas) 1 }}
      topologySpreadConstraints:
        {{- include "insi.spread" (list . "reconciler") | trim | nindent 8 }}
      {{- end }}
      containers:
        - name: reconciler
          {{- include "insi.container" . | nindent 10 }}
          command: [/usr/local/bin/node, --max-old-space-size-percentage=60, /app/dist/bin/insi-reconciler.js]
          args:
            - --statefulset={{ $set }}
            - --headless-service={{ include "insi.headless" . }}
            - --cluster-domain={{ .Values.service.clusterDomain }}
            - --settle-seconds={{ .Values.reconciler.settleSeconds }}
            - --log-level={{ .Values.reconciler.logLevel }}
            {{- if .Values.reconciler.replaceLostDisks }}
            - --replace-lost-disks
            {{- end }}
            {{- if .Values.backup.enabled }}
            - --backup-cron-job={{ $set }}-backup
            {{- end }}
            {{- if .Values.tls.enabled }}
            - --tls
            - --ca-file=/run/insi/tls/tls.crt
            {{- else if get .Values.config "serverMustUseTLS" }}
            - --tls
            - --skip-verify
            {{- end }}
          ports:
            - name: ops
              containerPort: 9090
          readinessProbe:
            httpGet:
              path: /readyz
              port: ops
            periodSeconds: 3
          # On a busy machine, loading the program can take longer than the liveness probe waits.
          startupProbe:
            httpGet:
              path: /livez
              port: ops
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet:
              path: /livez
              port: ops
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            {{- toYaml .Values.reconciler.resources | nindent 12 }}
          env:
            {{- include "insi.secrets" . | nindent 12 }}
          volumeMounts:
            - name: secret
              mountPath: /run/insi/secret
              readOnly: true
            {{- if .Values.tls.enabled }}
            - name: tls
              mountPath: /run/insi/tls
              readOnly: true
            {{- end }}
      volumes:
        {{- include "insi.secretVolume" . | nindent 8 }}
        {{- if .Values.tls.enabled }}
        - name: tls
          {{- include "insi.certificateFiles" . | nindent 10 }}
        {{- end }}
{{- if gt (int .Values.reconciler.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "insi.selector" (list . "reconciler") | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "reconciler") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "insi.selector" (list . "reconciler") | nindent 6 }}
  # Egress is not restricted, because the chart does not know the address of the API server.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 9090
    {{- include "insi.meshIngress" . }}
{{- end }}
{{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.reconciler") -}}
