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
    defaultLeader: insi-0
    nodes:
      insi-0:
        clientDomain: insi-0.insi-headless.insi.svc.cluster.local
        opsBinding: :9090
        privateBinding: :8081
        publicBinding: :8080
        raftAdvertise: insi-0.insi-headless.insi.svc.cluster.local:7000
        raftBinding: :7000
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
  replicas: 1
  serviceName: insi-headless
  # If pods started one after the other, the first would wait for a quorum that needs the others.
  podManagementPolicy: Parallel
  updateStrategy:
    rollingUpdate:
      partition: 0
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
      terminationGracePeriodSeconds: 90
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
            - name: INSI_INSTANCE_SECRET_FILE
              value: /run/insi/secret/instanceSecret
            # Exists only while the secret is being changed.
            - name: INSI_PREVIOUS_INSTANCE_SECRET
              valueFrom:
                secretKeyRef:
                  name: given
                  key: previousInstanceSecret
                  optional: true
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
          emptyDir:
            sizeLimit: 64Mi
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
