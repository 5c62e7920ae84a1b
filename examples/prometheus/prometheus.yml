# Prometheus for a cluster without Kubernetes. Replace the addresses with those of your nodes, and check the result with
# `promtool check config prometheus.yml`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - insi-rules.yaml

# To be notified, add the address of your Alertmanager:
# alerting: { alertmanagers: [{ static_configs: [{ targets: ['alertmanager:9093'] }] }] }

scrape_configs:
  - job_name: insi
    # The privateBinding of each node, or its opsBinding. With TLS, the private listener also needs `scheme: https`.
    # The alerts and dashboards need both labels. `pod` is the name of the node, and must end with a number.
    static_configs: &nodes
      - { targets: ['node0:8081'], labels: { namespace: insi, pod: node0 } }
      - { targets: ['node1:8081'], labels: { namespace: insi, pod: node1 } }
      - { targets: ['node2:8081'], labels: { namespace: insi, pod: node2 } }

  # For the dashboard "Insi / Tenants". First read "Turn on tenant metrics" in docs/OBSERVABILITY.md.
  # - { job_name: insi-entities, metrics_path: /metrics/entities, scrape_interval: 1m, static_configs: *nodes }
