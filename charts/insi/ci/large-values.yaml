# Five nodes for much load, in a registry of one's own, with what a platform team adds.
replicaCount: 5
image:
  registry: registry.example.org
  digest: sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  pullSecrets:
    - name: pull
secret:
  existingSecret: given
commonLabels:
  team: blue
persistence:
  size: 100Gi
  storageClass: fast
service:
  type: LoadBalancer
reconciler:
  replicas: 2
backup:
  enabled: true
  archiveLog: true
  timeZone: Europe/Zurich
  location: s3://backups/insi/
  envFrom:
    - secretRef:
        name: s3
resources:
  requests:
    cpu: '2'
    memory: 4Gi
  limits:
    memory: 4Gi
pod:
  annotations:
    note: large
  priorityClassName: system-cluster-critical
  topologySpreadConstraints: []
  nodeSelector:
    disk: fast
  tolerations:
    - key: dedicated
      operator: Exists
objectPatches:
  StatefulSet:
    spec:
      minReadySeconds: null
      template:
        spec:
          containers:
            insi:
              workingDir: /tmp
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata:
      name: '{{ .Release.Name }}-more'
