# Rendered without access to the cluster: a Job makes the secret, cert-manager the certificate.
tls:
  enabled: true
  certManager:
    issuerRef:
      name: internal
      kind: ClusterIssuer
ingress:
  enabled: true
  className: nginx
  host: insi.example.org
  tlsSecret: insi-outside
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
networkPolicy:
  clients:
    - namespaceSelector:
        matchLabels:
          team: shop
backup:
  enabled: true
  archiveLog: true
  existingClaim: insi-backups
