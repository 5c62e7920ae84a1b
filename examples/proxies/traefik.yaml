# Traefik in front of three nodes. Copy this and traefik-routes.yaml to /etc/traefik. See docs/reference/PROXIES.md.
global:
  checkNewVersion: false
  sendAnonymousUsage: false

entryPoints:
  web:
    address: ':80'
    transport:
      respondingTimeouts:
        # The default ends uploads after a minute.
        readTimeout: 24h

providers:
  file:
    filename: /etc/traefik/traefik-routes.yaml
