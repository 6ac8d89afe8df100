# A fleet of three nodes with its archiver, its exporter, Prometheus and Grafana. docs/deployment.md tells about it.
#
#   docker compose up -d --build
#   docker compose exec n1 flotilla cluster start kv --machine kv --members n1,n2,n3
#   docker compose --profile etcd up -d    # also the gateway for etcd's clients (docs/etcd.md)
#   docker compose --profile etcd down     # without the profile, `down` leaves the gateway running
#
# Nodes encrypt what they say to each other. They still take connections without certificates, which may do everything, and
# pages are plain HTTP: every port is published on 127.0.0.1 only, unless FLOTILLA_BIND names another address. To have
# everything encrypted and nobody let in without a certificate, add ops/docker/encrypted.yml. Only then do nodes refuse
# what ops/rights/access does not allow.
#
# What the environment may set:
#
# FLOTILLA_IMAGE, PROMETHEUS_IMAGE, GRAFANA_IMAGE      images
# FLOTILLA_BIND             address on which ports are published       (127.0.0.1)
# FLOTILLA_ADVERTISE_HOST   address of this machine that clients outside of the containers reach; they are sent to it
#                           (names of the containers, which only containers know)
# FLOTILLA_N1_PORT, FLOTILLA_N2_PORT, FLOTILLA_N3_PORT  ports of the nodes, the same inside and outside (7401 to 7403)
# FLOTILLA_EXPORTER_PORT, FLOTILLA_ARCHIVER_PORT, PROMETHEUS_PORT, GRAFANA_PORT   (9464, 9465, 9090, 3000)
# FLOTILLA_ETCD_PORT        port of the gateway, the same inside and outside                            (2379)
# FLOTILLA_NEVER_CREATE     true for a gateway that never starts an empty store                         (false)
# FLOTILLA_MEMORY_MAX_BYTES memory of each node and of the gateway; empty for no limit                  (4294967296)
# FLOTILLA_TLS              accept, or off for nodes that encrypt nothing                               (accept)
# FLOTILLA_INTERVAL, FLOTILLA_KEEP                      seconds between two snapshots, snapshots kept (as needed, 10)
# FLOTILLA_LOG_LEVEL, FLOTILLA_LOG_FORMAT               (info, text)
# FLOTILLA_DETAILS          clusters of which the exporter tells about single servers, a pattern (none)

x-container: &container
  image: ${FLOTILLA_IMAGE:-flotilla:latest}
  restart: unless-stopped
  # Collects the children of health checks that were killed for taking too long.
  init: true
  user: "7400:7400"
  read_only: true
  tmpfs: ["/tmp"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s

# Only `certs` builds or pulls the image. Builds of one name that run side by side fail.
x-flotilla: &flotilla
  <<: *container
  pull_policy: never

x-node-command: &node-command
  - sh
  - -c
  # A node that is made anew before `certs` has ever run, as by `up --no-deps n1`, goes on without certificates.
  - |
    if [ -e /etc/flotilla/certs/tls.crt ]; then
      export FLOTILLA_CERTS_DIR=/etc/flotilla/certs
      [ "$$FLOTILLA_TLS" = off ] || export FLOTILLA_ACCESS_FILE=/etc/flotilla/rights/access
    else
      echo "$$FLOTILLA_NAME has no certificate: run 'docker compose up certs', and restart it" >&2
      unset FLOTILLA_TLS
    fi
    exec flotilla-node

x-node: &node
  FLOTILLA_TLS: ${FLOTILLA_TLS:-accept}
  FLOTILLA_MEMORY_MAX_BYTES: &memory ${FLOTILLA_MEMORY_MAX_BYTES-4294967296}
  FLOTILLA_DATA_DIR: /var/lib/flotilla
  FLOTILLA_PEERS: n1=n1:${FLOTILLA_N1_PORT:-7401},n2=n2:${FLOTILLA_N2_PORT:-7402},n3=n3:${FLOTILLA_N3_PORT:-7403}
  FLOTILLA_LOG_LEVEL: ${FLOTILLA_LOG_LEVEL:-info}
  FLOTILLA_LOG_FORMAT: ${FLOTILLA_LOG_FORMAT:-text}
  # For the command line in the container.
  FLOTILLA_ENDPOINTS: &endpoints n1:${FLOTILLA_N1_PORT:-7401},n2:${FLOTILLA_N2_PORT:-7402},n3:${FLOTILLA_N3_PORT:-7403}

x-health: &health
  interval: 5s
  timeout: 5s
  retries: 6
  # A node is healthy once it has read its log, and has caught up in all clusters that count on it.
  start_period: 1h

services:
  # Makes the certificates, puts each into a volume of its own, and ends. Whoever has the authority's volume has all keys
  # and can make more: no other service has it. Where no certificates can be made, as with an image from before there were
  # any, the nodes run without.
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
        flotilla certs create . --node n1,n2,n3 --client archiver,exporter,etcd,ops \
          --host "$$(echo '${FLOTILLA_BIND:-127.0.0.1}' | tr -d '[]')" --days 3650 ||
          echo "there are no new certificates" >&2
        [ -d client/exporter ] || exit 0
        for each in node/n1 node/n2 node/n3 client/archiver client/exporter client/etcd client/ops; do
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
      FLOTILLA_KEEP: ${FLOTILLA_KEEP:-10}
      FLOTILLA_LISTEN: 0.0.0.0:9465
      FLOTILLA_LOG_LEVEL: ${FLOTILLA_LOG_LEVEL:-info}
      FLOTILLA_LOG_FORMAT: ${FLOTILLA_LOG_FORMAT:-text}
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${FLOTILLA_ARCHIVER_PORT:-9465}:9465"]
    volumes: ["archive:/var/lib/flotilla"]
    # These don't wait until the nodes are ready, since a repair needs them.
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
    # It keeps nothing; this only covers the volume that the image declares.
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

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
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
    image: ${GRAFANA_IMAGE:-grafana/grafana:11.6.16}
    restart: unless-stopped
    user: "472:0"
    read_only: true
    tmpfs: ["/tmp"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      # Everybody may look and nobody may change: the dashboards are files, and there is no password to keep.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_BASIC_ENABLED: "false"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/flotilla.json
    ports: ["${FLOTILLA_BIND:-127.0.0.1}:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./ops/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./ops/grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    depends_on: [prometheus]

volumes:
  # Each node's write-ahead log, segments and snapshots. A node belongs to its volume for good.
  n1: {}
  n2: {}
  n3: {}
  # The key with which certificates are made, and all that were made.
  authority: {}
  # One certificate with its key each.
  certs-n1: {}
  certs-n2: {}
  certs-n3: {}
  certs-archiver: {}
  certs-exporter: {}
  certs-etcd: {}
  certs-ops: {}
  # The authority's certificate without a key, for Prometheus.
  certs-ca: {}
  # The archiver's database.
  archive: {}
  # Fifteen days of measurements.
  prometheus: {}
  # Grafana's own database; nothing in it is needed.
  grafana: {}
