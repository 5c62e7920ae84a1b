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
    team: blue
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
# Source: insi/templates/networkpolicy.yaml
# Nodes restore from the backup location, and store their last writes there. Only networkPolicy.storage says where the storage is.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: insi-restore
  namespace: insi
  labels:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
    helm.sh/chart: insi-0.9.0
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: insi
    team: blue
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: server
  policyTypes: [Egress]
  egress:
    - {}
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
    team: blue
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
    team: blue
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
apiVersion: policy/v1
kind: PodDisruptionBudget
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
    team: blue
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: insi
      app.kubernetes.io/instance: insi
      app.kubernetes.io/component: reconciler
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
    team: blue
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
    team: blue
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
    team: blue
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
    team: blue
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
      insi-3:
        clientDomain: insi-3.insi-headless.insi.svc.cluster.local
        opsBinding: :9090
        privateBinding: :8081
        publicBinding: :8080
        raftAdvertise: insi-3.insi-headless.insi.svc.cluster.local:7000
        raftBinding: :7000
      insi-4:
        clientDomain: insi-4.insi-headless.insi.svc.cluster.local
        opsBinding: :9090
        privateBinding: :8081
        publicBinding: :8080
        raftAdvertise: insi-4.insi-headless.insi.svc.cluster.local:7000
        raftBinding: :7000
  # Only the reconciler and `insid restore` read this.
  tenants.json: |
    {
      "address": {
        "host": "insi-internal.insi.svc.cluster.local",
        "port": 6379,
        "redisScheme": "redis",
        "url": "http://insi.insi.svc.cluster.local:8080"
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
# Source: insi/templates/extra-objects.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: 'insi-more'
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
    team: blue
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
    team: blue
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
    team: blue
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
    team: blue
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
    team: blue
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: insi-reconciler
subjects:
  - kind: ServiceAccount
    name: insi-reconciler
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
    team: blue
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
    team: blue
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
    team: blue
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
    team: blue
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: insi
    app.kubernetes.io/instance: insi
    app.kubernetes.io/component: server
  ports:
    - name: public
      port: 8080
      targetPort: public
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
    team: blue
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
    team: blue
spec:
  replicas: 1
  # The old pod continues until the new one has caught up.
  minReadySeconds: 20
  strategy:
    type: RollingUpdate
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
        team: blue
    spec:
      serviceAccountName: insi
      automountServiceAccountToken: false
      # If everything is deleted at once, the archiver outlasts the nodes, and then stores their last writes.
      terminationGracePeriodSeconds: 120
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        disk: fast
      priorityClassName: system-cluster-critical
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
      - key: dedicated
        operator: Exists
      containers:
        - name: archive
          image: registry.example.org/insi@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          command: [sh, -euc]
          args:
            - |
              exec insic --config /etc/insi/cluster.yaml --root cluster archive 's3://backups/insi/'
          env:
            - name: INSI_INSTANCE_SECRET_FILE
              value: /run/insi/secret/instanceSecret
            # Exists only while the secret is being changed.
            - name: INSI_PREVIOUS_INSTANCE_SECRET
              valueFrom:
                secretKeyRef:
                  name: given
                  key: previousInstanceSecret
                  optional: true
            - name: INSI_BACKUP_OWNER
              value: "insi/insi"
            - name: INSI_ARCHIVE_LINGER_MS
              value: "105000"
            - name: INSI_BACKUP_ENV_DIR
              value: /run/insi/backup-env
          envFrom:
            - secretRef:
                name: s3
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
            - mountPath: /run/insi/backup-env
              name: backup-env
              readOnly: true
      # A restore needs space for the data of a node, and for a backup of it.
      volumes:
        - name: config
          configMap:
            name: insi
        - name: secret
          secret:
            secretName: given
            defaultMode: 0440
            items:
              - key: instanceSecret
                path: instanceSecret
        - name: scratch
          emptyDir:
            sizeLimit: "214748364800"
        - name: backup-env
          projected:
            defaultMode: 288
            sources:
            - secret:
                name: s3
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
    team: blue
spec:
  replicas: 2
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
        team: blue
    spec:
      serviceAccountName: insi-reconciler
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        disk: fast
      priorityClassName: system-cluster-critical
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
      - key: dedicated
        operator: Exists
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: reconciler
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: insi
              app.kubernetes.io/instance: insi
              app.kubernetes.io/component: reconciler
      containers:
        - name: reconciler
          image: registry.example.org/insi@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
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
                  name: given
                  key: previousInstanceSecret
                  optional: true
          volumeMounts:
            - name: secret
              mountPath: /run/insi/secret
              readOnly: true
      volumes:
        - name: secret
          secret:
            secretName: given
            defaultMode: 0440
            items:
              - key: instanceSecret
                path: instanceSecret
---
# Source: insi/templates/statefulset.yaml
{
  "apiVersion": "apps/v1",
  "kind": "StatefulSet",
  "metadata": {
    "labels": {
      "app.kubernetes.io/component": "server",
      "app.kubernetes.io/instance": "insi",
      "app.kubernetes.io/managed-by": "Helm",
      "app.kubernetes.io/name": "insi",
      "app.kubernetes.io/part-of": "insi",
      "app.kubernetes.io/version": "0.9.0",
      "helm.sh/chart": "insi-0.9.0",
      "team": "blue"
    },
    "name": "insi",
    "namespace": "insi"
  },
  "spec": {
    "persistentVolumeClaimRetentionPolicy": {
      "whenDeleted": "Retain",
      "whenScaled": "Retain"
    },
    "podManagementPolicy": "Parallel",
    "replicas": 5,
    "selector": {
      "matchLabels": {
        "app.kubernetes.io/component": "server",
        "app.kubernetes.io/instance": "insi",
        "app.kubernetes.io/name": "insi"
      }
    },
    "serviceName": "insi-headless",
    "template": {
      "metadata": {
        "annotations": {
          "note": "large"
        },
        "labels": {
          "app.kubernetes.io/component": "server",
          "app.kubernetes.io/instance": "insi",
          "app.kubernetes.io/name": "insi",
          "team": "blue"
        }
      },
      "spec": {
        "automountServiceAccountToken": false,
        "containers": [
          {
            "args": [
              "--as",
              "$(INSI_NODE_ID)"
            ],
            "command": [
              "timeout",
              "--foreground",
              "--kill-after=90",
              "0",
              "/usr/local/bin/node",
              "--max-old-space-size-percentage=60",
              "/app/dist/bin/insid.js"
            ],
            "env": [
              {
                "name": "INSI_NODE_ID",
                "valueFrom": {
                  "fieldRef": {
                    "fieldPath": "metadata.name"
                  }
                }
              },
              {
                "name": "INSI_CLIENT_DOMAIN",
                "value": "$(INSI_NODE_ID).insi-headless.insi.svc.cluster.local"
              },
              {
                "name": "INSI_RAFT_ADVERTISE",
                "value": "$(INSI_CLIENT_DOMAIN):7000"
              },
              {
                "name": "INSI_OPS_BINDING",
                "value": ":9090"
              },
              {
                "name": "INSI_PRIVATE_BINDING",
                "value": ":8081"
              },
              {
                "name": "INSI_PUBLIC_BINDING",
                "value": ":8080"
              },
              {
                "name": "INSI_RAFT_BINDING",
                "value": ":7000"
              },
              {
                "name": "INSI_REDIS_BINDING",
                "value": ":6379"
              },
              {
                "name": "INSI_QUORUM_WAIT_MS",
                "value": "1710000"
              },
              {
                "name": "INSI_INSTANCE_SECRET_FILE",
                "value": "/run/insi/secret/instanceSecret"
              },
              {
                "name": "INSI_PREVIOUS_INSTANCE_SECRET",
                "valueFrom": {
                  "secretKeyRef": {
                    "key": "previousInstanceSecret",
                    "name": "given",
                    "optional": true
                  }
                }
              },
              {
                "name": "INSI_IDENTITY_MARKER_FILE",
                "value": "/run/insi/identity/clusterId"
              },
              {
                "name": "INSI_BACKUP_OWNER",
                "value": "insi/insi"
              },
              {
                "name": "INSI_BACKUP_LOCATION",
                "value": "s3://backups/insi/"
              },
              {
                "name": "INSI_BACKUP_WITNESS",
                "value": "the reconciler"
              },
              {
                "name": "INSI_BACKUP_ARCHIVE_LOG",
                "value": "true"
              },
              {
                "name": "INSI_BACKUP_ENV_DIR",
                "value": "/run/insi/backup-env"
              }
            ],
            "envFrom": [
              {
                "secretRef": {
                  "name": "s3"
                }
              }
            ],
            "image": "registry.example.org/insi@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
            "imagePullPolicy": "IfNotPresent",
            "lifecycle": {
              "preStop": {
                "exec": {
                  "command": [
                    "insic",
                    "--config=/etc/insi/cluster.yaml",
                    "cluster",
                    "leave-gate",
                    "--timeout-ms=75000",
                    "--linger-ms=5000",
                    "--reconciler=http://insi-reconciler.insi.svc.cluster.local.:9090"
                  ]
                }
              }
            },
            "livenessProbe": {
              "failureThreshold": 6,
              "httpGet": {
                "path": "/livez",
                "port": "ops"
              },
              "terminationGracePeriodSeconds": 10,
              "timeoutSeconds": 5
            },
            "name": "insi",
            "ports": [
              {
                "containerPort": 9090,
                "name": "ops"
              },
              {
                "containerPort": 8081,
                "name": "private"
              },
              {
                "containerPort": 8080,
                "name": "public"
              },
              {
                "containerPort": 7000,
                "name": "raft"
              },
              {
                "containerPort": 6379,
                "name": "redis"
              }
            ],
            "readinessProbe": {
              "failureThreshold": 2,
              "httpGet": {
                "path": "/readyz?rollout=true",
                "port": "ops"
              },
              "periodSeconds": 2,
              "timeoutSeconds": 5
            },
            "resources": {
              "limits": {
                "memory": "4Gi"
              },
              "requests": {
                "cpu": "2",
                "memory": "4Gi"
              }
            },
            "securityContext": {
              "allowPrivilegeEscalation": false,
              "capabilities": {
                "drop": [
                  "ALL"
                ]
              },
              "readOnlyRootFilesystem": true
            },
            "startupProbe": {
              "failureThreshold": 43200,
              "httpGet": {
                "path": "/livez",
                "port": "ops"
              },
              "periodSeconds": 2,
              "timeoutSeconds": 5
            },
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [
              {
                "mountPath": "/data",
                "name": "data"
              },
              {
                "mountPath": "/etc/insi",
                "name": "config",
                "readOnly": true
              },
              {
                "mountPath": "/run/insi/secret/instanceSecret",
                "name": "secret",
                "readOnly": true,
                "subPath": "instanceSecret"
              },
              {
                "mountPath": "/run/insi/identity",
                "name": "identity",
                "readOnly": true
              },
              {
                "mountPath": "/tmp",
                "name": "tmp"
              },
              {
                "mountPath": "/run/insi/backup-env",
                "name": "backup-env",
                "readOnly": true
              }
            ],
            "workingDir": "/tmp"
          }
        ],
        "enableServiceLinks": false,
        "imagePullSecrets": [
          {
            "name": "pull"
          }
        ],
        "nodeSelector": {
          "disk": "fast"
        },
        "priorityClassName": "system-cluster-critical",
        "securityContext": {
          "fsGroup": 65532,
          "fsGroupChangePolicy": "OnRootMismatch",
          "runAsGroup": 65532,
          "runAsNonRoot": true,
          "runAsUser": 65532,
          "seccompProfile": {
            "type": "RuntimeDefault"
          }
        },
        "serviceAccountName": "insi",
        "terminationGracePeriodSeconds": 1800,
        "tolerations": [
          {
            "key": "dedicated",
            "operator": "Exists"
          }
        ],
        "volumes": [
          {
            "configMap": {
              "name": "insi"
            },
            "name": "config"
          },
          {
            "name": "secret",
            "secret": {
              "defaultMode": 288,
              "items": [
                {
                  "key": "instanceSecret",
                  "path": "instanceSecret"
                }
              ],
              "secretName": "given"
            }
          },
          {
            "configMap": {
              "name": "insi-identity",
              "optional": true
            },
            "name": "identity"
          },
          {
            "emptyDir": {
              "sizeLimit": "64Mi"
            },
            "name": "tmp"
          },
          {
            "name": "backup-env",
            "projected": {
              "defaultMode": 288,
              "sources": [
                {
                  "secret": {
                    "name": "s3"
                  }
                }
              ]
            }
          }
        ]
      }
    },
    "updateStrategy": {
      "rollingUpdate": {}
    },
    "volumeClaimTemplates": [
      {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {
          "labels": {
            "app.kubernetes.io/component": "server",
            "app.kubernetes.io/instance": "insi",
            "app.kubernetes.io/name": "insi"
          },
          "name": "data"
        },
        "spec": {
          "accessModes": [
            "ReadWriteOnce"
          ],
          "resources": {
            "requests": {
              "storage": "100Gi"
            }
          },
          "storageClassName": "fast"
        }
      }
    ]
  }
}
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
    team: blue
spec:
  schedule: "15 3 * * *"
  timeZone: Europe/Zurich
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
            team: blue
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
          imagePullSecrets:
            - name: pull
          priorityClassName: system-cluster-critical
          nodeSelector:
            disk: fast
          tolerations:
            - key: dedicated
              operator: Exists
          initContainers:
            - name: backup
              image: registry.example.org/insi@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop: [ALL]
                readOnlyRootFilesystem: true
              command: [sh, -euc]
              args:
                - |
                  insic --config /etc/insi/cluster.yaml --root -o json cluster backup 's3://backups/insi/' >/tmp/made.json
                  cat /tmp/made.json
              env:
                - name: INSI_INSTANCE_SECRET_FILE
                  value: /run/insi/secret/instanceSecret
                # Exists only while the secret is being changed.
                - name: INSI_PREVIOUS_INSTANCE_SECRET
                  valueFrom:
                    secretKeyRef:
                      name: given
                      key: previousInstanceSecret
                      optional: true
                - name: INSI_BACKUP_OWNER
                  value: "insi/insi"
                - name: INSI_BACKUP_ENV_DIR
                  value: /run/insi/backup-env
              envFrom:
                - secretRef:
                    name: s3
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
                - mountPath: /run/insi/backup-env
                  name: backup-env
                  readOnly: true
          containers:
            - name: verify
              image: registry.example.org/insi@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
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
                  insid verify-backup --directory /tmp 's3://backups/insi/'"${name:?}"
                  # Older backups are deleted only after a newer one has been verified.
                  cluster=${name#insi-}
                  insic cluster prune-backups --keep 7 --cluster "${cluster%%-*}" 's3://backups/insi/'
              env:
                - name: INSI_INSTANCE_SECRET_FILE
                  value: /run/insi/secret/instanceSecret
                # Exists only while the secret is being changed.
                - name: INSI_PREVIOUS_INSTANCE_SECRET
                  valueFrom:
                    secretKeyRef:
                      name: given
                      key: previousInstanceSecret
                      optional: true
                - name: INSI_BACKUP_OWNER
                  value: "insi/insi"
                - name: INSI_BACKUP_DRILL
                  value: "1"
                - name: INSI_BACKUP_ENV_DIR
                  value: /run/insi/backup-env
              envFrom:
                - secretRef:
                    name: s3
              resources:
                limits:
                  cpu: "1"
                  ephemeral-storage: 100Gi
                  memory: 512Mi
                requests:
                  cpu: 50m
                  ephemeral-storage: 10Gi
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
                - mountPath: /run/insi/backup-env
                  name: backup-env
                  readOnly: true
          # Verification needs as much space as the data of a node takes up.
          volumes:
            - name: config
              configMap:
                name: insi
            - name: secret
              secret:
                secretName: given
                defaultMode: 0440
                items:
                  - key: instanceSecret
                    path: instanceSecret
            - name: scratch
              emptyDir:
                sizeLimit: 100Gi
            - name: backup-env
              projected:
                defaultMode: 288
                sources:
                - secret:
                    name: s3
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
    team: blue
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
  imagePullSecrets:
    - name: pull
  priorityClassName: system-cluster-critical
  nodeSelector:
    disk: fast
  tolerations:
    - key: dedicated
      operator: Exists
  containers:
    - name: test
      image: registry.example.org/insi@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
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
              name: given
              key: previousInstanceSecret
              optional: true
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
        - name: tmp
          mountPath: /tmp
  volumes:
    - name: config
      configMap:
        name: insi
    - name: secret
      secret:
        secretName: given
        defaultMode: 0440
        items:
          - key: instanceSecret
            path: instanceSecret
    - name: tmp
      emptyDir: {}
