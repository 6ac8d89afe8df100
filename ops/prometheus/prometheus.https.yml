# Prometheus where archiver and exporter have certificates. The names of the jobs are used by the rules.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files: [flotilla.rules.yml]

scrape_configs:
  - job_name: flotilla-exporter
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: exporter}
    static_configs:
      - targets: [exporter:9464]
  - job_name: flotilla-archiver
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: archiver}
    static_configs:
      - targets: [archiver:9465]
  - job_name: flotilla-etcd
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: etcd}
    # By DNS, so that there is no target without the profile `etcd`.
    dns_sd_configs: [{names: [etcd.], type: A, port: 9466}]
  - job_name: flotilla-sqs
    scheme: https
    tls_config: {ca_file: /etc/flotilla/ca/ca.crt, server_name: sqs}
    # By DNS, so that there is no target without the profile `sqs`.
    dns_sd_configs: [{names: [sqs.], type: A, port: 9467}]
