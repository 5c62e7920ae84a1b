---
# Source: insi/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: server
  policyTypes: [Ingress, Egress]
  # Ports are numbers, because some network plug-ins look up their names in the pods of the sender.
  ingress:
    - ports:
        - port: 7000
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: server
    - ports:
        - port: 8080
        - port: 6379
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: test
        - namespaceSelector:
            matchLabels:
              team: shop
    - ports:
        - port: 8081
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: server
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: test
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: reconciler
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: backup
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: archive
    - ports:
        - port: 9090
  egress:
    # DNS. Many network plug-ins check the port of the DNS pods, which is 5353 on OpenShift, 8053 on Gardener and 1053 in vcluster.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
        - port: 5353
          protocol: UDP
        - port: 5353
          protocol: TCP
        - port: 8053
          protocol: UDP
        - port: 8053
          protocol: TCP
        - port: 1053
          protocol: UDP
        - port: 1053
          protocol: TCP
    - ports:
        - port: 7000
        - port: 8081
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: server
    - ports:
        - port: 9090
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: reconciler
---
# Source: insi/templates/reconciler.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: insi-reconciler
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: reconciler
  # Egress is not restricted, because the chart does not know the address of the API server.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 9090
---
# Source: insi/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  # Does not depend on the number of nodes, because `kubectl scale` can change that. A single node can be drained.
  maxUnavailable: 1
  # A pod that is not ready must not block draining its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: server
---
# Source: insi/templates/reconciler.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: insi-reconciler
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
automountServiceAccountToken: false
---
# Source: insi/templates/secret-job.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: insi-secret
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
automountServiceAccountToken: false
---
# Source: insi/templates/serviceaccount.yaml
# Has no token, because the nodes do not use the Kubernetes API.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
automountServiceAccountToken: false
---
# Source: insi/templates/tenants.yaml
# The address and the API key for an application. The reconciler writes its content.
apiVersion: v1
kind: Secret
metadata:
  name: insi-default
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: tenant
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  # Applications may still use it after the values have changed, and a copy of the release can name the same Secret.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
type: Opaque
---
# Source: insi/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  annotations:
    insi.io/missing: ""
data:
  cluster.yaml: |
    # Generated by insi-reconciler from the StatefulSet and the cluster. Manual changes will be overwritten.
    defaultLeader: insi-0
    nodes:
      insi-0:
        clientDomain: insi-0.insi-headless.insi.svc.cluster.local
        opsBinding: :9090
        privateBinding: :8081
        publicBinding: :8080
        raftAdvertise: insi-0.insi-headless.insi.svc.cluster.local:7000
        raftBinding: :7000
      insi-1:
        clientDomain: insi-1.insi-headless.insi.svc.cluster.local
        opsBinding: :9090
        privateBinding: :8081
        publicBinding: :8080
        raftAdvertise: insi-1.insi-headless.insi.svc.cluster.local:7000
        raftBinding: :7000
      insi-2:
        clientDomain: insi-2.insi-headless.insi.svc.cluster.local
        opsBinding: :9090
        privateBinding: :8081
        publicBinding: :8080
        raftAdvertise: insi-2.insi-headless.insi.svc.cluster.local:7000
        raftBinding: :7000
  # Only the reconciler and `insid restore` read this.
  tenants.json: |
    {
      "address": {
        "host": "insi.insi.svc.cluster.local",
        "port": 6379,
        "redisScheme": "rediss",
        "url": "https://insi.insi.svc.cluster.local:8080"
      },
      "tenants": [
        {
          "name": "default",
          "secret": {
            "name": "insi-default",
            "namespace": "insi"
          }
        }
      ]
    }
---
# Source: insi/templates/reconciler.yaml
# For `kubectl wait configmap/insi-status --for=jsonpath='{.data.Available}'=True`. The reconciler writes its content.
apiVersion: v1
kind: ConfigMap
metadata:
  name: insi-status
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  annotations:
    insi.io/if-empty: Without data here, the reconciler has not started. Check its image and your quotas with `kubectl -n insi events --types=Warning`.
---
# Source: insi/templates/reconciler.yaml
# The cluster ID, written once by the reconciler. It prevents nodes from bootstrapping another cluster. Like the disks, it is kept
# when the release is uninstalled. It must never have data here, because a rollback would bring back the ID of an earlier cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: insi-identity
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  annotations:
    helm.sh/resource-policy: keep
---
# Source: insi/templates/reconciler.yaml
# Permissions are limited to object names where Kubernetes supports it. Separate Roles name the Secrets of tenants.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: insi-reconciler
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
rules:
  # `patch` stops a rollout whose values fail.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [insi]
    verbs: [get, list, watch, patch]
  - apiGroups: ['']
    resources: [pods]
    verbs: [get, list, watch]
  # An annotation makes the kubelet deliver a change of the ServiceAccounts at once.
  - apiGroups: ['']
    resources: [pods]
    resourceNames: [insi-0, insi-1, insi-2, insi-3, insi-4, insi-5, insi-6, insi-7, insi-8]
    verbs: [patch]
  # Lets a change reach a node that is down before the others. The PodDisruptionBudget protects the pods that are ready.
  - apiGroups: ['']
    resources: [pods/eviction]
    resourceNames: [insi-0, insi-1, insi-2, insi-3, insi-4, insi-5, insi-6, insi-7, insi-8]
    verbs: [create]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [insi]
    verbs: [get, list, watch, patch]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [insi-status, insi-identity]
    verbs: [get, patch]
  - apiGroups: [batch]
    resources: [cronjobs]
    resourceNames: [insi-backup]
    verbs: [get]
  # Determines which reconciler is active. Not an object of the chart, because Argo CD never applies Leases. Server-side apply can create
  # an object with a permission for its name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [insi-reconciler]
    verbs: [create, get, patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
# Source: insi/templates/secret-job.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: insi-secret
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
rules:
  # Kubernetes cannot limit the permission to create Secrets to one name. Reading, changing and deleting are not allowed.
  - apiGroups: ['']
    resources: [secrets]
    verbs: [create]
---
# Source: insi/templates/tenants.yaml
# The reconciler cannot create Secrets, because it could then get a token for any service account in the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: insi-tenants.insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: tenant
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
rules:
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [insi-default]
    verbs: [get, patch]
---
# Source: insi/templates/reconciler.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: insi-reconciler
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: insi-reconciler
subjects:
  - kind: ServiceAccount
    name: insi-reconciler
    namespace: insi
---
# Source: insi/templates/secret-job.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: insi-secret
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: insi-secret
subjects:
  - kind: ServiceAccount
    name: insi-secret
    namespace: insi
---
# Source: insi/templates/tenants.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: insi-tenants.insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: tenant
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: insi-tenants.insi
subjects:
  - kind: ServiceAccount
    name: insi-reconciler
    namespace: insi
---
# Source: insi/templates/reconciler.yaml
# Tells a pod that is stopping whether the StatefulSet still needs it.
apiVersion: v1
kind: Service
metadata:
  name: insi-reconciler
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
  ports:
    - name: ops
      port: 9090
      targetPort: ops
---
# Source: insi/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: insi-headless
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  clusterIP: None
  # Nodes must be able to find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
  ports:
    - name: ops
      port: 9090
      targetPort: ops
    - name: private
      port: 8081
      targetPort: private
    - name: public
      port: 8080
      targetPort: public
    - name: raft
      port: 7000
      targetPort: raft
    - name: redis
      port: 6379
      targetPort: redis
---
# Source: insi/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
  ports:
    - name: public
      port: 8080
      targetPort: public
    - name: private
      port: 8081
      targetPort: private
    - name: redis
      port: 6379
      targetPort: redis
---
# Source: insi/templates/services.yaml
# Has the Redis port inside the cluster, whatever the type of the main service is.
apiVersion: v1
kind: Service
metadata:
  name: insi-internal
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
  ports:
    - name: public
      port: 8080
      targetPort: public
    - name: redis
      port: 6379
      targetPort: redis
---
# Source: insi/templates/backup.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: insi-archive
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: archive
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: archive
  template:
    metadata:
      labels:
        app.kubernetes.io/name: insi
        app.kubernetes.io/instance: insi
        app.kubernetes.io/component: archive
    spec:
      serviceAccountName: insi
      automountServiceAccountToken: false
      # If everything is deleted at once, the archiver outlasts the nodes, and then stores their last writes.
      terminationGracePeriodSeconds: 120
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: archive
          image: insi:0.9.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          command: [sh, -euc]
          args:
            - |
              exec insic --config /etc/insi/cluster.yaml --root cluster archive '/backups/'
          env:
            - name: INSI_INSTANCE_SECRET_FILE
              value: /run/insi/secret/instanceSecret
            # Exists only while the secret is being changed.
            - name: INSI_PREVIOUS_INSTANCE_SECRET
              valueFrom:
                secretKeyRef:
                  name: insi
                  key: previousInstanceSecret
                  optional: true
            - name: INSI_TLS_CERT
              value: /run/insi/node-certificate/tls.crt
            - name: INSI_TLS_KEY
              value: /run/insi/tls/tls.key
            - name: INSI_BACKUP_OWNER
              value: "insi/insi"
            - name: INSI_ARCHIVE_LINGER_MS
              value: "105000"
          resources:
            limits:
              cpu: "1"
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 128Mi
          volumeMounts:
            - name: config
              mountPath: /etc/insi
              readOnly: true
            - name: secret
              mountPath: /run/insi/secret
              readOnly: true
            - name: scratch
              mountPath: /tmp
            - name: backups
              mountPath: /backups
            - name: node-certificate
              mountPath: /run/insi/node-certificate
              readOnly: true
      # A restore needs space for the data of a node, and for a backup of it.
      volumes:
        - name: config
          configMap:
            name: insi
        - name: secret
          secret:
            secretName: insi
            defaultMode: 0440
            items:
              - key: instanceSecret
                path: instanceSecret
        - name: scratch
          emptyDir:
            sizeLimit: "17179869184"
        - name: backups
          persistentVolumeClaim:
            claimName: insi-backups
        - name: node-certificate
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: insi-tls
                  items: [{ key: tls.crt, path: tls.crt }]
              # Not every certificate comes with it.
              - secret:
                  name: insi-tls
                  items: [{ key: ca.crt, path: ca.crt }]
                  optional: true
---
# Source: insi/templates/reconciler.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: insi-reconciler
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: reconciler
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: reconciler
  template:
    metadata:
      labels:
        app.kubernetes.io/name: insi
        app.kubernetes.io/instance: insi
        app.kubernetes.io/component: reconciler
    spec:
      serviceAccountName: insi-reconciler
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 5
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 5
      containers:
        - name: reconciler
          image: insi:0.9.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          command: [/usr/local/bin/node, --max-old-space-size-percentage=60, /app/dist/bin/insi-reconciler.js]
          args:
            - --statefulset=insi
            - --headless-service=insi-headless
            - --cluster-domain=cluster.local
            - --settle-seconds=30
            - --log-level=info
            - --backup-cron-job=insi-backup
            - --tls
            - --ca-file=/run/insi/tls/tls.crt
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
            limits:
              cpu: "1"
              memory: 256Mi
            requests:
              cpu: 100m
              memory: 96Mi
          env:
            - name: INSI_INSTANCE_SECRET_FILE
              value: /run/insi/secret/instanceSecret
            # Exists only while the secret is being changed.
            - name: INSI_PREVIOUS_INSTANCE_SECRET
              valueFrom:
                secretKeyRef:
                  name: insi
                  key: previousInstanceSecret
                  optional: true
          volumeMounts:
            - name: secret
              mountPath: /run/insi/secret
              readOnly: true
            - name: tls
              mountPath: /run/insi/tls
              readOnly: true
      volumes:
        - name: secret
          secret:
            secretName: insi
            defaultMode: 0440
            items:
              - key: instanceSecret
                path: instanceSecret
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: insi-tls
                  items: [{ key: tls.crt, path: tls.crt }]
              # Not every certificate comes with it.
              - secret:
                  name: insi-tls
                  items: [{ key: ca.crt, path: ca.crt }]
                  optional: true
---
# Source: insi/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  replicas: 3
  serviceName: insi-headless
  # If pods started one after the other, the first would wait for a quorum that needs the others.
  podManagementPolicy: Parallel
  updateStrategy:
    # The partition is 0 unless the reconciler raises it to stop a rollout. With a number or a type here, a sync would undo that.
    rollingUpdate: {}
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: insi
        app.kubernetes.io/instance: insi
        app.kubernetes.io/component: server
    spec:
      serviceAccountName: insi
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1800
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: server
                  app.kubernetes.io/instance: insi
                  app.kubernetes.io/name: insi
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: server
            app.kubernetes.io/instance: insi
            app.kubernetes.io/name: insi
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: server
            app.kubernetes.io/instance: insi
            app.kubernetes.io/name: insi
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: insi
          image: insi:0.9.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          # The long grace period is only for the hook. `timeout 0` passes on the signal to stop, and kills a node that hangs after it.
          command:
            - timeout
            - --foreground
            - --kill-after=90
            - '0'
            - /usr/local/bin/node
            - --max-old-space-size-percentage=60
            - /app/dist/bin/insid.js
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
              value: $(INSI_NODE_ID).insi-headless.insi.svc.cluster.local
            - name: INSI_RAFT_ADVERTISE
              value: $(INSI_CLIENT_DOMAIN):7000
            - name: INSI_OPS_BINDING
              value: :9090
            - name: INSI_PRIVATE_BINDING
              value: :8081
            - name: INSI_PUBLIC_BINDING
              value: :8080
            - name: INSI_RAFT_BINDING
              value: :7000
            - name: INSI_REDIS_BINDING
              value: :6379
            - name: INSI_QUORUM_WAIT_MS
              value: "1710000"
            - name: INSI_INSTANCE_SECRET_FILE
              value: /run/insi/secret/instanceSecret
            # Exists only while the secret is being changed.
            - name: INSI_PREVIOUS_INSTANCE_SECRET
              valueFrom:
                secretKeyRef:
                  name: insi
                  key: previousInstanceSecret
                  optional: true
            - name: INSI_TLS_CERT
              value: /run/insi/tls/tls.crt
            - name: INSI_TLS_KEY
              value: /run/insi/tls/tls.key
            - name: INSI_IDENTITY_MARKER_FILE
              value: /run/insi/identity/clusterId
            - name: INSI_BACKUP_WITNESS
              value: the reconciler
            - name: INSI_BACKUP_ARCHIVE_LOG
              value: 'true'
            - name: INSI_BACKUP_CHECKED_BY
              value: "the Job insi-backup-check"
          ports:
            - name: ops
              containerPort: 9090
            - name: private
              containerPort: 8081
            - name: public
              containerPort: 8080
            - name: raft
              containerPort: 7000
            - name: redis
              containerPort: 6379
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
                  - --timeout-ms=75000
                  - --linger-ms=5000
                  - --reconciler=http://insi-reconciler.insi.svc.cluster.local.:9090
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 1Gi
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
            - name: identity
              mountPath: /run/insi/identity
              readOnly: true
            - name: tmp
              mountPath: /tmp
            - name: tls
              mountPath: /run/insi/tls
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: insi
        - name: secret
          secret:
            secretName: insi
            defaultMode: 0440
            items:
              - key: instanceSecret
                path: instanceSecret
        - name: identity
          configMap:
            name: insi-identity
            optional: true
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
        - name: tls
          secret:
            secretName: insi-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: insi
          app.kubernetes.io/instance: insi
          app.kubernetes.io/component: server
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 8Gi
---
# Source: insi/templates/backup.yaml
# Tells a new cluster whether the claim has backups, and ends.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be changed, so a change creates another one.
  name: insi-backup-check-5d86749d
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: backup
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  annotations:
    argocd.argoproj.io/compare-options: IgnoreExtraneous
spec:
  backoffLimit: 10
  template:
    metadata:
      labels:
        app.kubernetes.io/name: insi
        app.kubernetes.io/instance: insi
        app.kubernetes.io/component: backup
    spec:
      restartPolicy: OnFailure
      serviceAccountName: insi
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # Most claims can only be used on one machine at a time.
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: insi
                  app.kubernetes.io/instance: insi
                  app.kubernetes.io/component: archive
      containers:
        - name: check
          image: insi:0.9.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          command: [sh, -euc]
          args:
            - |
              exec insic --config /etc/insi/cluster.yaml cluster check-location /backups/ insi-0
          env:
            - name: INSI_INSTANCE_SECRET_FILE
              value: /run/insi/secret/instanceSecret
            # Exists only while the secret is being changed.
            - name: INSI_PREVIOUS_INSTANCE_SECRET
              valueFrom:
                secretKeyRef:
                  name: insi
                  key: previousInstanceSecret
                  optional: true
            - name: INSI_TLS_CERT
              value: /run/insi/node-certificate/tls.crt
            - name: INSI_TLS_KEY
              value: /run/insi/tls/tls.key
            - name: INSI_BACKUP_OWNER
              value: "insi/insi"
          resources:
            limits:
              cpu: "1"
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 128Mi
          volumeMounts:
            - name: config
              mountPath: /etc/insi
              readOnly: true
            - name: secret
              mountPath: /run/insi/secret
              readOnly: true
            - name: scratch
              mountPath: /tmp
            - name: backups
              mountPath: /backups
            - name: node-certificate
              mountPath: /run/insi/node-certificate
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: insi
        - name: secret
          secret:
            secretName: insi
            defaultMode: 0440
            items:
              - key: instanceSecret
                path: instanceSecret
        - name: scratch
          emptyDir:
            sizeLimit: 64Mi
        - name: backups
          persistentVolumeClaim:
            claimName: insi-backups
        - name: node-certificate
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: insi-tls
                  items: [{ key: tls.crt, path: tls.crt }]
              # Not every certificate comes with it.
              - secret:
                  name: insi-tls
                  items: [{ key: ca.crt, path: ca.crt }]
                  optional: true
---
# Source: insi/templates/secret-job.yaml
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be changed, so a change creates another one.
  name: insi-secret-ba5d5679
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: secret
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  annotations:
    argocd.argoproj.io/compare-options: IgnoreExtraneous
spec:
  backoffLimit: 10
  template:
    metadata:
      labels:
        app.kubernetes.io/name: insi
        app.kubernetes.io/instance: insi
        app.kubernetes.io/component: secret
    spec:
      restartPolicy: OnFailure
      serviceAccountName: insi-secret
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: create
          image: insi:0.9.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          command: [/usr/local/bin/node, --input-type=module, --eval]
          args:
            - |
              // Creates the instance secret if there is none. The token of this pod can do nothing but create Secrets.
              import { randomBytes } from 'node:crypto'
              import { readFileSync } from 'node:fs'
              
              const { API_URL, NAMESPACE, SECRET_KEY, SECRET_NAME, TOKEN_FILE } = process.env
              const SECRET_BYTES = 48
              const ATTEMPTS = 30
              const PAUSE_MS = 2_000
              const TIMEOUT_MS = 10_000
              
              const print = (line) => process.stdout.write(`${line}\n`)
              
              const secret = {
                apiVersion: 'v1',
                kind: 'Secret',
                // Without labels of the release. Argo CD deletes objects that have them but are not in its manifests.
                metadata: { name: SECRET_NAME, namespace: NAMESPACE },
                type: 'Opaque',
                stringData: { [SECRET_KEY]: randomBytes(SECRET_BYTES).toString('base64') },
              }
              
              /** Whether there is a Secret now. Throws what no second attempt can cure. */
              async function create() {
                const answer = await fetch(`${API_URL}/api/v1/namespaces/${NAMESPACE}/secrets`, {
                  method: 'POST',
                  headers: { authorization: `Bearer ${readFileSync(TOKEN_FILE, 'utf8').trim()}`, 'content-type': 'application/json' },
                  body: JSON.stringify(secret),
                  signal: AbortSignal.timeout(TIMEOUT_MS),
                })
                const { message = '', reason = '' } = await answer.json().catch(() => ({}))
                if (answer.status === 201) print(`made the Secret ${SECRET_NAME}`)
                else if (answer.status === 409 && reason === 'AlreadyExists') print(`the Secret ${SECRET_NAME} is there already`)
                else if (answer.status >= 500 || answer.status === 429 || answer.status === 409) throw new Error(message)
                else {
                  print(`the API server answers ${answer.status}: ${message}`)
                  process.exit(1)
                }
              }
              
              for (let attempt = 1; ; attempt++) {
                try {
                  await create()
                  break
                } catch (error) {
                  if (attempt === ATTEMPTS) throw error
                  print(`no answer yet: ${error.message}`)
                  await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
                }
              }
          env:
            - name: API_URL
              value: https://kubernetes.default.svc
            - name: NODE_EXTRA_CA_CERTS
              value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
            - name: TOKEN_FILE
              value: /var/run/secrets/kubernetes.io/serviceaccount/token
            - name: NAMESPACE
              value: insi
            - name: SECRET_NAME
              value: insi
            - name: SECRET_KEY
              value: instanceSecret
          resources:
            limits:
              cpu: "1"
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
---
# Source: insi/templates/backup.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: insi-backup
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: backup
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  schedule: "15 3 * * *"
  concurrencyPolicy: Forbid
  # A run that was missed, for example while the control plane was down, can still start within an hour.
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 3
      podFailurePolicy:
        rules:
          # A pod on a drained or full machine says nothing about the backup, so it is replaced, up to `backoffLimit` times. Each attempt stores
          # another backup. This rule must come first, because the pod also exits with an error:
          # https://kubernetes.io/docs/concepts/workloads/controllers/job/#pod-failure-policy
          - action: Count
            onPodConditions:
              - type: DisruptionTarget
                status: 'True'
          # Do not retry a backup that fails verification: each attempt creates another backup that counts toward `keep`.
          - action: FailJob
            onExitCodes:
              containerName: verify
              operator: NotIn
              values: [0]
      # Ends a job whose pod cannot start, because it would block all later ones. Three minutes per GiB of disk are enough for two
      # backups and a verification at 20 MB/s. The minimum is eight hours.
      activeDeadlineSeconds: 28800
      template:
        metadata:
          labels:
            app.kubernetes.io/name: insi
            app.kubernetes.io/instance: insi
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: Never
          serviceAccountName: insi
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          # Most claims can only be used on one machine at a time.
          affinity:
            podAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm:
                    topologyKey: kubernetes.io/hostname
                    labelSelector:
                      matchLabels:
                        app.kubernetes.io/name: insi
                        app.kubernetes.io/instance: insi
                        app.kubernetes.io/component: archive
          initContainers:
            - name: backup
              image: insi:0.9.0
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop: [ALL]
                readOnlyRootFilesystem: true
              command: [sh, -euc]
              args:
                - |
                  insic --config /etc/insi/cluster.yaml --root -o json cluster backup '/backups/' >/tmp/made.json
                  cat /tmp/made.json
              env:
                - name: INSI_INSTANCE_SECRET_FILE
                  value: /run/insi/secret/instanceSecret
                # Exists only while the secret is being changed.
                - name: INSI_PREVIOUS_INSTANCE_SECRET
                  valueFrom:
                    secretKeyRef:
                      name: insi
                      key: previousInstanceSecret
                      optional: true
                - name: INSI_TLS_CERT
                  value: /run/insi/node-certificate/tls.crt
                - name: INSI_TLS_KEY
                  value: /run/insi/tls/tls.key
                - name: INSI_BACKUP_OWNER
                  value: "insi/insi"
              resources:
                limits:
                  cpu: "1"
                  memory: 512Mi
                requests:
                  cpu: 50m
                  memory: 128Mi
              volumeMounts:
                - name: config
                  mountPath: /etc/insi
                  readOnly: true
                - name: secret
                  mountPath: /run/insi/secret
                  readOnly: true
                - name: scratch
                  mountPath: /tmp
                - name: backups
                  mountPath: /backups
                - name: node-certificate
                  mountPath: /run/insi/node-certificate
                  readOnly: true
          containers:
            - name: verify
              image: insi:0.9.0
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop: [ALL]
                readOnlyRootFilesystem: true
              command: [sh, -euc]
              args:
                - |
                  name=$(sed -n 's/.*"name":"\([^"]*\)".*/\1/p' /tmp/made.json)
                  insid verify-backup --directory /tmp '/backups/'"${name:?}"
                  # Older backups are deleted only after a newer one has been verified.
                  cluster=${name#insi-}
                  insic cluster prune-backups --keep 7 --cluster "${cluster%%-*}" '/backups/'
              env:
                - name: INSI_INSTANCE_SECRET_FILE
                  value: /run/insi/secret/instanceSecret
                # Exists only while the secret is being changed.
                - name: INSI_PREVIOUS_INSTANCE_SECRET
                  valueFrom:
                    secretKeyRef:
                      name: insi
                      key: previousInstanceSecret
                      optional: true
                - name: INSI_TLS_CERT
                  value: /run/insi/node-certificate/tls.crt
                - name: INSI_TLS_KEY
                  value: /run/insi/tls/tls.key
                - name: INSI_BACKUP_OWNER
                  value: "insi/insi"
                - name: INSI_BACKUP_DRILL
                  value: "1"
              resources:
                limits:
                  cpu: "1"
                  ephemeral-storage: 8Gi
                  memory: 512Mi
                requests:
                  cpu: 50m
                  ephemeral-storage: 8Gi
                  memory: 128Mi
              volumeMounts:
                - name: config
                  mountPath: /etc/insi
                  readOnly: true
                - name: secret
                  mountPath: /run/insi/secret
                  readOnly: true
                - name: scratch
                  mountPath: /tmp
                - name: backups
                  mountPath: /backups
                - name: node-certificate
                  mountPath: /run/insi/node-certificate
                  readOnly: true
          # Verification needs as much space as the data of a node takes up.
          volumes:
            - name: config
              configMap:
                name: insi
            - name: secret
              secret:
                secretName: insi
                defaultMode: 0440
                items:
                  - key: instanceSecret
                    path: instanceSecret
            - name: scratch
              emptyDir:
                sizeLimit: 8Gi
            - name: backups
              persistentVolumeClaim:
                claimName: insi-backups
            - name: node-certificate
              projected:
                defaultMode: 0440
                sources:
                  - secret:
                      name: insi-tls
                      items: [{ key: tls.crt, path: tls.crt }]
                  # Not every certificate comes with it.
                  - secret:
                      name: insi-tls
                      items: [{ key: ca.crt, path: ca.crt }]
                      optional: true
---
# Source: insi/templates/ingress.yaml
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
spec:
  ingressClassName: nginx
  tls:
    - secretName: insi-outside
      hosts: ["insi.example.org"]
  rules:
    - http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: insi
                port:
                  name: public
      host: "insi.example.org"
---
# Source: insi/templates/certificate.yaml
# Created even if the CRDs are missing, so that helm reports an error. Otherwise the pods would wait forever for a Secret.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: insi
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
spec:
  secretName: insi-tls
  issuerRef:
    name: internal
    kind: ClusterIssuer
    group: cert-manager.io
  # The format in which cert-manager stores durations. Otherwise Argo CD would always see a difference.
  duration: 2160h0m0s
  renewBefore: 720h0m0s
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  usages: [digital signature, key encipherment, server auth]
  commonName: insi
  dnsNames:
    - localhost
    - insi
    - insi.insi
    - insi.insi.svc
    - insi.insi.svc.cluster.local
    - insi-internal.insi.svc.cluster.local
    - '*.insi-headless.insi.svc'
    - '*.insi-headless.insi.svc.cluster.local'
---
# Source: insi/templates/tests/write-and-read.yaml
# helm test: writes through one node and reads through all, then publishes an event through one node and receives it through another.
# Uses only the image of the nodes.
apiVersion: v1
kind: Pod
metadata:
  name: insi-test
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: test
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  serviceAccountName: insi
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: insi:0.9.0
      imagePullPolicy: IfNotPresent
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop: [ALL]
        readOnlyRootFilesystem: true
      command: [sh, -euc]
      args:
        - |
          insic() { command insic --config /etc/insi/cluster.yaml "$@"; }
          made=$(insic -o json admin create-key helm-test)
          key=$(printf '%s' "$made" | sed -n 's/.*"\(insi_[^"]*\)".*/\1/p' | head -n 1)
          export INSI_API_KEY="$key"
          subscriber=
          end() {
            if [ -n "$subscriber" ]; then kill "$subscriber" 2>/dev/null || true; fi
            insic --root api delete "$key" >/dev/null
          }
          trap end EXIT
          # received TEXT: waits up to ten seconds for the subscriber to print TEXT.
          received() {
            for _ in $(seq 50); do
              if grep -qF "$1" /tmp/events; then return; fi
              sleep 0.2
            done
            echo "events: the subscription through $reader did not print \"$1\" within 10 s. Output:" >&2
            cat /tmp/events >&2
            exit 1
          }
          members=$(insic --root -o json cluster members)
          nodes=$(printf '%s' "$members" | grep -o '"node_id":"[^"]*"' | cut -d '"' -f 4)
          for writer in ${nodes:?}; do
            insic --target "$writer" set helm-test "written-through-$writer"
            for reader in $nodes; do
              test "$(insic --target "$reader" get helm-test)" = "written-through-$writer"
            done
            echo "written through $writer, read through" $nodes
          done
          publisher=$(echo "$nodes" | tail -n 1)
          for reader in $nodes; do
            # Runs insic directly instead of through the function, so that its process can be stopped later.
            command insic --config /etc/insi/cluster.yaml --target "$reader" subscribe helm-test >/tmp/events 2>&1 &
            subscriber=$!
            received 'Successfully connected'
            insic --target "$publisher" publish helm-test "published-through-$publisher"
            received "published-through-$publisher"
            kill "$subscriber"
            wait "$subscriber" || true
            subscriber=
            echo "published through $publisher, received through $reader"
            publisher=$reader
          done
      env:
        - name: INSI_INSTANCE_SECRET_FILE
          value: /run/insi/secret/instanceSecret
        # Exists only while the secret is being changed.
        - name: INSI_PREVIOUS_INSTANCE_SECRET
          valueFrom:
            secretKeyRef:
              name: insi
              key: previousInstanceSecret
              optional: true
        - name: INSI_TLS_CERT
          value: /run/insi/node-certificate/tls.crt
        - name: INSI_TLS_KEY
          value: /run/insi/tls/tls.key
      resources:
        limits:
          cpu: "1"
          memory: 256Mi
        requests:
          cpu: 50m
          memory: 64Mi
      volumeMounts:
        - name: config
          mountPath: /etc/insi
          readOnly: true
        - name: secret
          mountPath: /run/insi/secret
          readOnly: true
        - name: node-certificate
          mountPath: /run/insi/node-certificate
          readOnly: true
        - name: tmp
          mountPath: /tmp
  volumes:
    - name: config
      configMap:
        name: insi
    - name: secret
      secret:
        secretName: insi
        defaultMode: 0440
        items:
          - key: instanceSecret
            path: instanceSecret
    - name: node-certificate
      projected:
        defaultMode: 0440
        sources:
          - secret:
              name: insi-tls
              items: [{ key: tls.crt, path: tls.crt }]
          # Not every certificate comes with it.
          - secret:
              name: insi-tls
              items: [{ key: ca.crt, path: ca.crt }]
              optional: true
    - name: tmp
      emptyDir: {}
