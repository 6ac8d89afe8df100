# Configures the Prometheus Operator to scrape the exporter, the archiver and the etcd gateways.
# See docs/operate/monitoring.md.
#
#   kubectl -n flotilla apply -f ops/kubernetes/pod-monitors.yaml
#
# Add the labels that your Prometheus's podMonitorSelector requires. The operator passes only ca.crt from each Secret to
# Prometheus. Do not change the job names, because the alert rules depend on them. The label `fleet` is the namespace.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: flotilla-exporter
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: exporter}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: exporter}
  podMetricsEndpoints:
    - port: metrics
      interval: 10s
      scheme: https
      tlsConfig:
        ca: {secret: {name: flotilla-certs-exporter, key: ca.crt}}
        serverName: exporter
      relabelings:
        - {action: replace, targetLabel: job, replacement: flotilla-exporter}
        - {action: replace, sourceLabels: [__meta_kubernetes_namespace], targetLabel: fleet}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: flotilla-archiver
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: archiver}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: archiver}
  podMetricsEndpoints:
    - port: metrics
      interval: 10s
      scheme: https
      tlsConfig:
        ca: {secret: {name: flotilla-certs-archiver, key: ca.crt}}
        serverName: archiver
      relabelings:
        - {action: replace, targetLabel: job, replacement: flotilla-archiver}
        - {action: replace, sourceLabels: [__meta_kubernetes_namespace], targetLabel: fleet}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: flotilla-etcd
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
  podMetricsEndpoints:
    - port: metrics
      interval: 10s
      scheme: https
      tlsConfig:
        ca: {secret: {name: flotilla-certs-exporter, key: ca.crt}}
        serverName: etcd
      relabelings:
        - {action: replace, targetLabel: job, replacement: flotilla-etcd}
        - {action: replace, sourceLabels: [__meta_kubernetes_namespace], targetLabel: fleet}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: flotilla-sqs
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
  podMetricsEndpoints:
    - port: metrics
      interval: 10s
      scheme: https
      tlsConfig:
        ca: {secret: {name: flotilla-certs-exporter, key: ca.crt}}
        serverName: sqs
      relabelings:
        - {action: replace, targetLabel: job, replacement: flotilla-sqs}
        - {action: replace, sourceLabels: [__meta_kubernetes_namespace], targetLabel: fleet}
