# Prometheus in the Kubernetes cluster of ops/kubernetes/flotilla.yaml. The names of the jobs are used by the rules.
#
# Its service account must be allowed to get, list and watch the pods of the namespace `flotilla`. Mount the authority's
# certificate at /etc/flotilla/ca:
#
#   kubectl -n NAMESPACE-OF-PROMETHEUS create configmap flotilla-ca --from-file certs/authority/ca.crt
#
# A pod that was evicted stays listed. It is left out by its phase, or it would count as down for ever.
# The label `fleet` is the namespace, so that several fleets can share this Prometheus.
rule_files: [flotilla.rules.yml]

scrape_configs:
  - job_name: flotilla-exporter
    scrape_interval: 10s
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: exporter}
    kubernetes_sd_configs: [{role: pod, namespaces: {names: [flotilla]}}]
    relabel_configs:
      - action: keep
        source_labels:
          - __meta_kubernetes_pod_label_app_kubernetes_io_name
          - __meta_kubernetes_pod_label_app_kubernetes_io_component
          - __meta_kubernetes_pod_container_port_name
          - __meta_kubernetes_pod_phase
        regex: flotilla;exporter;metrics;Running
      - {source_labels: [__meta_kubernetes_namespace], target_label: fleet}
  - job_name: flotilla-archiver
    scrape_interval: 10s
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: archiver}
    kubernetes_sd_configs: [{role: pod, namespaces: {names: [flotilla]}}]
    relabel_configs:
      - action: keep
        source_labels:
          - __meta_kubernetes_pod_label_app_kubernetes_io_name
          - __meta_kubernetes_pod_label_app_kubernetes_io_component
          - __meta_kubernetes_pod_container_port_name
          - __meta_kubernetes_pod_phase
        regex: flotilla;archiver;metrics;Running
      - {source_labels: [__meta_kubernetes_namespace], target_label: fleet}
  - job_name: flotilla-etcd
    scrape_interval: 10s
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: etcd}
    kubernetes_sd_configs: [{role: pod, namespaces: {names: [flotilla]}}]
    relabel_configs:
      - action: keep
        source_labels:
          - __meta_kubernetes_pod_label_app_kubernetes_io_name
          - __meta_kubernetes_pod_label_app_kubernetes_io_component
          - __meta_kubernetes_pod_container_port_name
          - __meta_kubernetes_pod_phase
        regex: flotilla;etcd;metrics;Running
      - {source_labels: [__meta_kubernetes_namespace], target_label: fleet}
  - job_name: flotilla-sqs
    scrape_interval: 10s
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: sqs}
    kubernetes_sd_configs: [{role: pod, namespaces: {names: [flotilla]}}]
    relabel_configs:
      - action: keep
        source_labels:
          - __meta_kubernetes_pod_label_app_kubernetes_io_name
          - __meta_kubernetes_pod_label_app_kubernetes_io_component
          - __meta_kubernetes_pod_container_port_name
          - __meta_kubernetes_pod_phase
        regex: flotilla;sqs;metrics;Running
      - {source_labels: [__meta_kubernetes_namespace], target_label: fleet}
