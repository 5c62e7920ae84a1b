{{- define "insi.objects.statefulset" -}}
{{- $files := include "insi.restore.nodeFiles" . | fromYaml -}}
{{- $quorumWaitSeconds := ternary (int .Values.pod.quorumWaitSeconds) 0 .Values.reconciler.enabled -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "insi.fullname" . }}
  namespace: {{ .Release.Namespace | toYaml }}
  labels:
    {{- include "insi.labels" (list . "server") | nindent 4 }}
  {{- if include "insi.globalRegistry" . }}
  annotations:
    insi.io/registry: global
  {{- end }}
spec:
  replicas: {{ include "insi.replicas" . }}
  serviceName: {{ include "insi.headless" . }}
  # If pods started one after the other, the first would wait for a quorum that needs the others.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- if .Values.reconciler.enabled }}
    # The partition is 0 unless the reconciler raises it to stop a rollout. With a number or a type here, a sync would undo that.
    rollingUpdate: {}
    {{- else }}
    rollingUpdate:
      partition: 0
    {{- end }}
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "insi.selector" (list . "server") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "insi.podLabels" (list . "server" .Values.pod.labels) | nindent 8 }}
      {{- with merge dict ($files.annotations | default dict) (.Values.pod.annotations | default dict) }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "insi.fullname" . }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add (int .Values.pod.terminationGracePeriodSeconds) $quorumWaitSeconds }}
      {{- include "insi.pod" . | nindent 6 }}
      {{- with include "insi.placement" . }}
      {{- nindent 6 . }}
      {{- end }}
      containers:
        - name: insi
          {{- include "insi.container" . | nindent 10 }}
          {{- if $quorumWaitSeconds }}
          # The long grace period is only for the hook. `timeout 0` passes on the signal to stop, and kills a node that hangs after it.
          command:
            - timeout
            - --foreground
            - --kill-after={{ int .Values.pod.terminationGracePeriodSeconds }}
            - '0'
            - /usr/local/bin/node
            - --max-old-space-size-percentage=60
            - /app/dist/bin/insid.js
          {{- end }}
          args: ['--as', '$(INSI_NODE_ID)']
          # Tells the reconciler why a node does not start.
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            # A new pod can start before the mounted cluster.yaml contains its addresses.
            - name: INSI_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: INSI_CLIENT_DOMAIN
              value: $(INSI_NODE_ID).{{ include "insi.headless" . }}.{{ .Release.Namespace }}.svc.{{ .Values.service.clusterDomain }}
            - name: INSI_RAFT_ADVERTISE
              value: $(INSI_CLIENT_DOMAIN):7000
            {{- range $port, $number := include "insi.ports" . | fromYaml }}
            - name: INSI_{{ upper $port }}_BINDING
              value: :{{ $number }}
            {{- end }}
            {{- with $quorumWaitSeconds }}
            - name: INSI_QUORUM_WAIT_MS
              value: {{ mul . 1000 | quote }}
            {{- end }}
            {{- include "insi.environment" . | nindent 12 }}
            {{- if and .Values.reconciler.enabled .Values.persistence.enabled }}
            - name: INSI_IDENTITY_MARKER_FILE
              value: /run/insi/identity/clusterId
            {{- end }}
            {{- with include "insi.restore.environment" . | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- with $files.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- with .Values.pod.env }}
            {{- include "insi.env" . | nindent 12 }}
            {{- end }}
          {{- if and (include "insi.restore.usesS3" .) .Values.backup.envFrom }}
          envFrom:
            {{- toYaml .Values.backup.envFrom | nindent 12 }}
          {{- end }}
          ports:
            {{- range $name, $port := include "insi.ports" . | fromYaml }}
            - name: {{ $name }}
              containerPort: {{ $port }}
            {{- end }}
          # Succeeds once the node has checked its data, and allows a day for that, because a restart would start over. Must not wait
          # for the node to join or to catch up, because a restart would only delay that. Must not depend on the size of the disks,
          # because enlarging them would then restart the pods.
          startupProbe:
            httpGet: { path: /livez, port: ops }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 43200
          # Succeeds if the node knows the leader and is caught up. /readyz ignores short interruptions, so a few failures are enough.
          # While no node has a cluster, the reconciler lets it succeed for a moment, so that new values reach all pods.
          readinessProbe:
            httpGet: { path: '/readyz?rollout=true', port: ops }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          # Succeeds if the process works, whatever the state of the other nodes.
          livenessProbe:
            httpGet: { path: /livez, port: ops }
            timeoutSeconds: 5
            failureThreshold: 6
            # A node that hangs cannot shut down either.
            terminationGracePeriodSeconds: 10
          lifecycle:
            preStop:
              exec:
                # Waits until the others have a quorum without this node or it has been removed, and at least until services stop using it.
                # The name ends with a dot, so that only the Kubernetes DNS is queried. It knows whether the service was deleted.
                command:
                  - insic
                  - --config=/etc/insi/cluster.yaml
                  - cluster
                  - leave-gate
                  - --timeout-ms={{ mul (max 1 (sub (int .Values.pod.terminationGracePeriodSeconds) 15)) 1000 }}
                  - --linger-ms={{ mul (int .Values.pod.preStopSleepSeconds) 1000 }}
                  {{- if .Values.reconciler.enabled }}
                  - --reconciler=http://{{ include "insi.reconciler" . }}.{{ .Release.Namespace }}.svc.{{ .Values.service.clusterDomain }}.:9090
                  {{- end }}
          {{- if .Values.resources }}
          resources:
            {{- include "insi.resources" . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/insi
              readOnly: true
            # With a subPath, the file does not change while the container runs. This way, insic uses the same secret as the node.
            - name: secret
              mountPath: /run/insi/secret/instanceSecret
              subPath: instanceSecret
              readOnly: true
            {{- if and .Values.reconciler.enabled .Values.persistence.enabled }}
            - name: identity
              mountPath: /run/insi/identity
              readOnly: true
            {{- end }}
            - name: tmp
              mountPath: /tmp
            {{- if include "insi.restore.usesClaim" . }}
            - name: backup-location
              mountPath: /run/insi/backups
            {{- end }}
            {{- with $files.mounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - name: tls
              mountPath: /run/insi/tls
              readOnly: true
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "insi.fullname" . }}
        {{- include "insi.secretVolume" . | nindent 8 }}
        {{- if and .Values.reconciler.enabled .Values.persistence.enabled }}
        - name: identity
          configMap:
            name: {{ include "insi.fullname" . }}-identity
            optional: true
        {{- end }}
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
        {{- if include "insi.restore.usesClaim" . }}
        - name: backup-location
          persistentVolumeClaim:
            claimName: {{ .Values.backup.existingClaim | toYaml }}
        {{- end }}
        {{- with $files.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ include "insi.tlsSecret" . | toYaml }}
            defaultMode: 0440
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          {{- include "insi.selector" (list . "server") | nindent 10 }}
        {{- with .Values.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes:
          {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- $class := include "insi.storageClass" . }}
        {{- if eq $class "-" }}
        storageClassName: ''
        {{- else if $class }}
        storageClassName: {{ $class | toYaml }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | toYaml }}
  {{- end }}
{{- end -}}

{{- include "insi.patched" (list . "insi.objects.statefulset") -}}
