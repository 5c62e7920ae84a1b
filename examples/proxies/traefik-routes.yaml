# The routes for traefik.yaml.
http:
  routers:
    insi:
      rule: PathPrefix(`/`)
      service: insi
      middlewares:
        # sub-path: - strip
        - compress

  middlewares:
    # sub-path: strip: { stripPrefix: { prefixes: [/insi] } }
    compress:
      compress:
        includedContentTypes: [application/json, text/plain, text/html]

  services:
    insi:
      loadBalancer:
        serversTransport: insi
        healthCheck: { path: /readyz, port: 8081, interval: 1s, timeout: 3s }
        servers:
          - url: http://node0:8080
          - url: http://node1:8080
          - url: http://node2:8080

  serversTransports:
    insi:
      forwardingTimeouts: { dialTimeout: 2s }
