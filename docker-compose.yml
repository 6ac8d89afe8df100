# Three nodes, the archiver, the exporter, Prometheus and Grafana on one host. See docs/operate/compose.md.
#
#   docker compose up -d --build
#   for node in n1 n2 n3; do docker compose exec n1 flotilla node ready "$node" --wait; done
#   docker compose exec n1 flotilla cluster start kv --machine kv
#   docker compose --profile etcd up -d    # adds the etcd gateway (docs/build/etcd.md)
#   docker compose --profile etcd down     # without the profile, `down` leaves the gateway running
#   docker compose --profile sqs up -d     # adds the SQS gateway (docs/build/sqs.md)
#
# Traffic between nodes is encrypted, but clients without a certificate have full access, and the web interfaces use
# plain HTTP. Ports are therefore published only on 127.0.0.1 by default. Add ops/docker/encrypted.yml to require client
# certificates and to enforce the permissions in ops/rights/access.
#
# Environment variables, with their defaults in parentheses:
#
# FLOTILLA_IMAGE, PROMETHEUS_IMAGE, GRAFANA_IMAGE
#                            container images
# FLOTILLA_BIND              host address on which ports are published (127.0.0.1)
# FLOTILLA_ADVERTISE_HOST    host address that nodes and the gateway advertise to clients (the container names)
# FLOTILLA_N1_PORT, FLOTILLA_N2_PORT, FLOTILLA_N3_PORT
#                            node ports, both in the containers and on the host (7401, 7402, 7403)
# FLOTILLA_EXPORTER_PORT, FLOTILLA_ARCHIVER_PORT, PROMETHEUS_PORT, GRAFANA_PORT
#                            HTTP ports on the host (9464, 9465, 9090, 3000)
# FLOTILLA_ETCD_PORT         etcd gateway port, both in the container and on the host (2379)
# FLOTILLA_SQS_PORT          SQS gateway port on the host (9324)
# FLOTILLA_NEVER_CREATE      true prevents the gateway from creating an empty store (false)
# FLOTILLA_MEMORY_MAX_BYTES  memory limit of each node and of the gateway; empty means no limit (4294967296)
# FLOTILLA_TLS               accept, or off to disable encryption (accept, but only on a loopback address)
# FLOTILLA_INTERVAL          seconds between the archiver's snapshots (as needed)
# FLOTILLA_KEEP              number of snapshots that the archiver keeps per cluster (see docs/operate/backup.md)
# FLOTILLA_LOG_LEVEL         log level (info)
# FLOTILLA_LOG_FORMAT        text or json (text)
# FLOTILLA_DETAILS           pattern of cluster names for which the exporter reports per-member metrics (none)

x-container: &container
  image: ${FLOTILLA_IMAGE:-flotilla:latest}
  restart: unless-stopped
  # Reaps the child processes of health checks that timed out.
  init: true
  user: "7400:7400"
  read_only: true
  tmpfs: ["/tmp"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s

# Only the `certs` service builds or pulls the image, because parallel builds of the same tag fail.
x-flotilla: &flotilla
  <<: *container
  pull_policy: never

x-node-command: &node-command
  - sh
  - -c
  # A node that is re-created before `certs` has ever run, for example by `up --no-deps n1`, starts without TLS unless
  # FLOTILLA_TLS is require.
  - |
    case '${FLOTILLA_BIND:-127.0.0.1}' in
      127.* | ::1 | '[::1]') ;;
      *) [ -n '${FLOTILLA_TLS:-}' ] || {
        echo "anyone who can reach ${FLOTILLA_BIND:-} could read, change and delete the data. Add ops/docker/encrypted.yml" \
          "to require client certificates. To admit clients without certificates, set FLOTILLA_TLS to accept" >&2
        exit 2
      } ;;
    esac
    if [ -e /etc/flotilla/certs/tls.crt ]; then
      export FLOTILLA_CERTS_DIR=/etc/flotilla/certs
      [ "$$FLOTILLA_TLS" = off ] || export FLOTILLA_ACCESS_FILE=/etc/flotilla/rights/access
    else
      echo "$$FLOTILLA_NAME has no certificate: run 'docker compose up certs', and restart it" >&2
      [ "$$FLOTILLA_TLS" != accept ] || export FLOTILLA_TLS=off
    fi
    exec flotilla-node

x-node: &node
  FLOTILLA_TLS: ${FLOTILLA_TLS:-accept}
  FLOTILLA_MEMORY_MAX_BYTES: &memory ${FLOTILLA_MEMORY_MAX_BYTES-4294967296}
  FLOTILLA_DATA_DIR: /var/lib/flotilla
  FLOTILLA_PEERS: n1=n1:${FLOTILLA_N1_PORT:-7401},n2=n2:${FLOTILLA_N2_PORT:-7402},n3=n3:${FLOTILLA_N3_PORT:-7403}
  FLOTILLA_LOG_LEVEL: ${FLOTILLA_LOG_LEVEL:-info}
  FLOTILLA_LOG_FORMAT: ${FLOTILLA_LOG_FORMAT:-text}
  # Used by the `flotilla` command inside the container.
  FLOTILLA_ENDPOINTS: &endpoints n1:${FLOTILLA_N1_PORT:-7401},n2:${FLOTILLA_N2_PORT:-7402},n3:${FLOTILLA_N3_PORT:-7403}

x-health: &health
  interval: 5s
  timeout: 5s
  retries: 6
  # A node becomes healthy only after it has replayed its write-ahead log and its members have caught up.
  start_period: 1h

services:
  # Creates the certificates, copies each certificate to its own volume, and exits. No other service mounts the
  # `authority` volume, which holds all private keys. If the image cannot create certificates (release 0.1), the nodes
  # run without TLS.
  certs:
    <<: *container
    build:
      context: .
      dockerfile: ops/docker/Dockerfile
    restart: "no"
    command:
      - sh
      - -ec
      - |
        cd /var/lib/flotilla
        flotilla certs create . --node n1,n2,n3 --client archiver,exporter,etcd,sqs,ops \
          --host "$$(echo '${FLOTILLA_BIND:-127.0.0.1}' | tr -d '[]')" --days 3650 ||
          echo "there are no new certificates" >&2
        [ -d client/exporter ] || exit 0
        for each in node/n1 node/n2 node/n3 client/archiver client/exporter client/etcd client/sqs client/ops; do
          cp -pu "$$each"/* "/srv/certs/$${each#*/}/"
        done
        cp -pu client/exporter/ca.crt /srv/certs/ca/
    volumes:
      - authority:/var/lib/flotilla
      - certs-n1:/srv/certs/n1
      - certs-n2:/srv/certs/n2
      - certs-n3:/srv/certs/n3
      - certs-archiver:/srv/certs/archiver
      - certs-exporter:/srv/certs/exporter
      - certs-etcd:/srv/certs/etcd
      - certs-sqs:/srv/certs/sqs
      - certs-ops:/srv/certs/ops
      - certs-ca:/srv/certs/ca

  n1:
    <<: *flotilla
    command: *node-command
    environment:
      <<: *node
      FLOTILLA_NAME: n1
      FLOTILLA_LISTEN: 0.0.0.0:${FLOTILLA_N1_PORT:-7401}
      FLOTILLA_ADVERTISE: ${FLOTILLA_ADVERTISE_HOST:-n1}:${FLOTILLA_N1_PORT:-7401}
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_N1_PORT:-7401}:${FLOTILLA_N1_PORT:-7401}"]
    volumes: ["n1:/var/lib/flotilla", "certs-n1:/etc/flotilla/certs:ro", "./ops/rights:/etc/flotilla/rights:ro"]
    depends_on: &certs
      certs: {condition: service_completed_successfully}
    healthcheck:
      <<: *health
      test: [CMD, flotilla, node, ready, --endpoints, "127.0.0.1:${FLOTILLA_N1_PORT:-7401}", --timeout, "3"]

  n2:
    <<: *flotilla
    command: *node-command
    environment:
      <<: *node
      FLOTILLA_NAME: n2
      FLOTILLA_LISTEN: 0.0.0.0:${FLOTILLA_N2_PORT:-7402}
      FLOTILLA_ADVERTISE: ${FLOTILLA_ADVERTISE_HOST:-n2}:${FLOTILLA_N2_PORT:-7402}
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_N2_PORT:-7402}:${FLOTILLA_N2_PORT:-7402}"]
    volumes: ["n2:/var/lib/flotilla", "certs-n2:/etc/flotilla/certs:ro", "./ops/rights:/etc/flotilla/rights:ro"]
    depends_on: *certs
    healthcheck:
      <<: *health
      test: [CMD, flotilla, node, ready, --endpoints, "127.0.0.1:${FLOTILLA_N2_PORT:-7402}", --timeout, "3"]

  n3:
    <<: *flotilla
    command: *node-command
    environment:
      <<: *node
      FLOTILLA_NAME: n3
      FLOTILLA_LISTEN: 0.0.0.0:${FLOTILLA_N3_PORT:-7403}
      FLOTILLA_ADVERTISE: ${FLOTILLA_ADVERTISE_HOST:-n3}:${FLOTILLA_N3_PORT:-7403}
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_N3_PORT:-7403}:${FLOTILLA_N3_PORT:-7403}"]
    volumes: ["n3:/var/lib/flotilla", "certs-n3:/etc/flotilla/certs:ro", "./ops/rights:/etc/flotilla/rights:ro"]
    depends_on: *certs
    healthcheck:
      <<: *health
      test: [CMD, flotilla, node, ready, --endpoints, "127.0.0.1:${FLOTILLA_N3_PORT:-7403}", --timeout, "3"]

  archiver:
    <<: *flotilla
    command: [flotilla-archiver, run]
    environment:
      FLOTILLA_ENDPOINTS: *endpoints
      FLOTILLA_DATABASE: /var/lib/flotilla/archive.sqlite
      FLOTILLA_INTERVAL: ${FLOTILLA_INTERVAL:-}
      FLOTILLA_KEEP: ${FLOTILLA_KEEP:-}
      FLOTILLA_LISTEN: 0.0.0.0:9465
      FLOTILLA_LOG_LEVEL: ${FLOTILLA_LOG_LEVEL:-info}
      FLOTILLA_LOG_FORMAT: ${FLOTILLA_LOG_FORMAT:-text}
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_ARCHIVER_PORT:-9465}:9465"]
    volumes: ["archive:/var/lib/flotilla"]
    # Do not wait for healthy nodes, because these services are needed during a recovery.
    depends_on: &nodes [n1, n2, n3]
    healthcheck:
      <<: *health
      test: [CMD, http-ok, 127.0.0.1, "9465"]

  exporter:
    <<: *flotilla
    command: [flotilla-exporter]
    environment:
      FLOTILLA_ENDPOINTS: *endpoints
      FLOTILLA_LISTEN: 0.0.0.0:9464
      FLOTILLA_DETAILS:
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_EXPORTER_PORT:-9464}:9464"]
    # The exporter stores no data. The second tmpfs prevents Docker from creating an anonymous volume.
    tmpfs: ["/tmp", "/var/lib/flotilla"]
    depends_on: *nodes
    healthcheck:
      <<: *health
      test: [CMD, http-ok, 127.0.0.1, "9464"]

  etcd:
    <<: *flotilla
    profiles: [etcd]
    command: [flotilla-etcd]
    environment:
      FLOTILLA_ENDPOINTS: *endpoints
      FLOTILLA_LISTEN: 0.0.0.0:${FLOTILLA_ETCD_PORT:-2379}
      FLOTILLA_ADVERTISE_CLIENT_URL: http://${FLOTILLA_ADVERTISE_HOST:-etcd}:${FLOTILLA_ETCD_PORT:-2379}
      # Containers and the host reach the gateway under different names.
      FLOTILLA_MEMBERS: dialled
      FLOTILLA_PLAIN_CLIENTS: "true"
      FLOTILLA_METRICS_LISTEN: 0.0.0.0:9466
      FLOTILLA_NEVER_CREATE:
      FLOTILLA_MEMORY_MAX_BYTES: *memory
      FLOTILLA_LOG_LEVEL: ${FLOTILLA_LOG_LEVEL:-info}
      FLOTILLA_LOG_FORMAT: ${FLOTILLA_LOG_FORMAT:-text}
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_ETCD_PORT:-2379}:${FLOTILLA_ETCD_PORT:-2379}"]
    tmpfs: ["/tmp", "/var/lib/flotilla"]
    depends_on: *nodes
    healthcheck:
      <<: *health
      test: [CMD, http-ok, 127.0.0.1, "9466", /readyz]

  # The first start creates an access key. To see its ID and its secret: docker compose exec sqs cat access-keys
  sqs:
    <<: *flotilla
    profiles: [sqs]
    command:
      - sh
      - -ec
      - |
        umask 077
        [ -e "$$FLOTILLA_ACCESS_KEYS_FILE" ] ||
          echo "flotilla $$(od -An -N20 -tx1 -w20 /dev/urandom | tr -d ' ')" >"$$FLOTILLA_ACCESS_KEYS_FILE"
        exec flotilla-sqs
    environment:
      FLOTILLA_ENDPOINTS: *endpoints
      FLOTILLA_LISTEN: 0.0.0.0:9324
      FLOTILLA_ACCESS_KEYS_FILE: /var/lib/flotilla/access-keys
      FLOTILLA_PLAIN_CLIENTS: "true"
      FLOTILLA_METRICS_LISTEN: 0.0.0.0:9467
      FLOTILLA_LOG_LEVEL: ${FLOTILLA_LOG_LEVEL:-info}
      FLOTILLA_LOG_FORMAT: ${FLOTILLA_LOG_FORMAT:-text}
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_SQS_PORT:-9324}:9324"]
    volumes: ["sqs:/var/lib/flotilla"]
    depends_on: *nodes
    healthcheck:
      <<: *health
      test: [CMD, http-ok, 127.0.0.1, "9467", /readyz]

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.13.3}
    restart: unless-stopped
    user: "65534:65534"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./ops/prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./ops/prometheus/flotilla.rules.yml:/etc/prometheus/flotilla.rules.yml:ro
      - prometheus:/prometheus
    healthcheck:
      <<: *health
      test: [CMD, promtool, query, instant, "http://127.0.0.1:9090", vector(1)]

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:13.4.1}
    restart: unless-stopped
    user: "472:0"
    read_only: true
    tmpfs: ["/tmp"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      # Anonymous, read-only access. The dashboards are provisioned from files, so no admin account is needed.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_BASIC_ENABLED: "false"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      # On a read-only file system, an attempt to update the bundled Prometheus plugin leaves the plugin unloaded.
      GF_PLUGINS_PREINSTALL_AUTO_UPDATE: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/flotilla.json
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./ops/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./ops/grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    depends_on: [prometheus]

volumes:
  # The nodes' data directories. Each node must always use the same volume.
  n1: {}
  n2: {}
  n3: {}
  # The CA's private key, and all issued certificates with their private keys.
  authority: {}
  # Each of these volumes holds one certificate and its private key.
  certs-n1: {}
  certs-n2: {}
  certs-n3: {}
  certs-archiver: {}
  certs-exporter: {}
  certs-etcd: {}
  certs-sqs: {}
  certs-ops: {}
  # The CA certificate without its private key, for Prometheus.
  certs-ca: {}
  # The access keys of the SQS gateway.
  sqs: {}
  # The archiver's database.
  archive: {}
  # Metrics for the last 15 days.
  prometheus: {}
  # Grafana's internal database, which is safe to delete.
  grafana: {}
