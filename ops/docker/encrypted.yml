# Overrides docker-compose.yml so that nodes require client certificates and enforce ops/rights/access. The archiver and
# the exporter serve HTTPS, but Prometheus and Grafana still use plain HTTP. See docs/operate/compose.md.
#
#   docker compose -f docker-compose.yml -f ops/docker/encrypted.yml up -d --build
#
# Every Compose command needs both files, unless .env contains COMPOSE_FILE=docker-compose.yml:ops/docker/encrypted.yml
#
# To use the command line on the host, copy the operator's certificate:
#
#   docker compose cp certs:/srv/certs/ops ops-certs
#   flotilla --certs-dir ops-certs --endpoints 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403 overview
#
# Set FLOTILLA_TLS to accept while some clients still have no certificate. The default is require.

x-node: &node
  command: [flotilla-node]
  environment:
    FLOTILLA_TLS: ${FLOTILLA_TLS:-require}
    FLOTILLA_CERTS_DIR: /etc/flotilla/certs
    FLOTILLA_ACCESS_FILE: /etc/flotilla/rights/access

services:
  n1: *node
  n2: *node
  n3: *node

  archiver:
    environment:
      FLOTILLA_CERTS_DIR: /etc/flotilla/certs
    volumes: ["certs-archiver:/etc/flotilla/certs:ro"]

  exporter:
    environment:
      FLOTILLA_CERTS_DIR: /etc/flotilla/certs
    volumes: ["certs-exporter:/etc/flotilla/certs:ro"]

  etcd:
    environment:
      FLOTILLA_CERTS_DIR: /etc/flotilla/certs
      FLOTILLA_ACCESS_FILE: /etc/flotilla/rights/access
      FLOTILLA_PLAIN_CLIENTS: "false"
      FLOTILLA_ADVERTISE_CLIENT_URL: https://${FLOTILLA_ADVERTISE_HOST:-etcd}:${FLOTILLA_ETCD_PORT:-2379}
    volumes: ["certs-etcd:/etc/flotilla/certs:ro", "./ops/rights:/etc/flotilla/rights:ro"]

  sqs:
    environment:
      FLOTILLA_CERTS_DIR: /etc/flotilla/certs
      FLOTILLA_PLAIN_CLIENTS: "false"
    volumes: ["certs-sqs:/etc/flotilla/certs:ro"]

  # Mounts the archive and the operator's certificate, because the archiver does not have permission to restore.
  # `up` does not start this service. See "Restoring a backup" in docs/operate/compose.md.
  ops:
    profiles: [ops]
    image: ${FLOTILLA_IMAGE:-flotilla:latest}
    pull_policy: never
    user: "7400:7400"
    read_only: true
    tmpfs: ["/tmp"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    command: [flotilla, overview]
    environment:
      FLOTILLA_ENDPOINTS: n1:${FLOTILLA_N1_PORT:-7401},n2:${FLOTILLA_N2_PORT:-7402},n3:${FLOTILLA_N3_PORT:-7403}
      FLOTILLA_DATABASE: /var/lib/flotilla/archive.sqlite
      FLOTILLA_CERTS_DIR: /etc/flotilla/certs
    volumes: ["archive:/var/lib/flotilla", "certs-ops:/etc/flotilla/certs:ro"]

  prometheus:
    volumes:
      - ./ops/prometheus/prometheus.https.yml:/etc/prometheus/prometheus.yml:ro
      - certs-ca:/etc/flotilla/ca:ro
    depends_on:
      certs: {condition: service_completed_successfully}
