# Has a Prometheus of the Prometheus Operator scrape the exporter and the archiver of flotilla.yaml, and the gateways of etcd.yaml.
#
#   kubectl -n flotilla apply -f ops/kubernetes/pod-monitors.yaml
#
# Add the labels that the podMonitorSelector of your Prometheus asks for. The operator gives Prometheus only ca.crt of
# each secret. The names of the jobs are used by the rules.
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
