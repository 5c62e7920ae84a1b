# Scrape jobs for a Prometheus that runs in the same Kubernetes cluster without the operator. Replace NAMESPACE and RELEASE as in rules.yaml.
# The alerts and dashboards need the labels `namespace` and `pod`.
scrape_configs:
  - job_name: insi
    scrape_interval: 15s
    kubernetes_sd_configs:
      - role: pod
        namespaces: { names: [NAMESPACE] }
    relabel_configs:
      - { source_labels: [__meta_kubernetes_pod_name], regex: 'RELEASE-([0-9]+|reconciler-.+)', action: keep }
      - { source_labels: [__meta_kubernetes_pod_container_port_name], regex: ops, action: keep }
      - { source_labels: [__meta_kubernetes_namespace], target_label: namespace }
      - { source_labels: [__meta_kubernetes_pod_name], target_label: pod }
  # For the tenant dashboard. Needs config.metrics.entities=true. Otherwise, remove this job, or its targets will be down.
  - job_name: insi-entities
    scrape_interval: 60s
    metrics_path: /metrics/entities
    kubernetes_sd_configs:
      - role: pod
        namespaces: { names: [NAMESPACE] }
    relabel_configs:
      - { source_labels: [__meta_kubernetes_pod_name], regex: 'RELEASE-[0-9]+', action: keep }
      - { source_labels: [__meta_kubernetes_pod_container_port_name], regex: ops, action: keep }
      - { source_labels: [__meta_kubernetes_namespace], target_label: namespace }
      - { source_labels: [__meta_kubernetes_pod_name], target_label: pod }
