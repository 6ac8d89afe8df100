# A fleet of three nodes with its archiver and its exporter. docs/deployment.md tells about it.
#
#   kubectl create namespace flotilla
#   flotilla certs create certs --node flotilla-0,flotilla-1,flotilla-2 --client archiver,exporter,ops
#   for each in node/flotilla-0 node/flotilla-1 node/flotilla-2 client/archiver client/exporter; do
#     kubectl -n flotilla create secret generic "flotilla-certs-${each#*/}" --from-file "certs/$each"
#   done
#   kubectl -n flotilla apply -f ops/kubernetes/flotilla.yaml
#   kubectl -n flotilla exec flotilla-0 -- flotilla cluster start kv --machine kv --members flotilla-0,flotilla-1,flotilla-2
#
# Set the image, and the sizes and class of the volumes, to your own. cert-manager can make the secrets too: docs/security.md.
# Give each of your clients a line in the ConfigMap flotilla-access: nodes refuse a client without one.
# For Prometheus, take pod-monitors.yaml or ../prometheus/prometheus.kubernetes.yml.
#
# A FLEET THAT RUNS WITHOUT CERTIFICATES must not get this file as it is. Its nodes would be changed one by one to such as refuse
# the others, and clusters would be without a majority meanwhile. Go through `accept`:
#
#   1. Make the secrets as above. Set FLOTILLA_TLS below to accept, and change the nodes first:
#        kubectl -n flotilla apply -l app.kubernetes.io/component=node -f ops/kubernetes/flotilla.yaml
#        kubectl -n flotilla rollout status statefulset/flotilla
#   2. Apply the whole file, and give all other clients certificates, until flotilla_plain_connections is 0 on every node.
#   3. Set FLOTILLA_TLS to require, and apply the file again.

# Every node's own name, also while it does not serve: the others must find it to begin with.
apiVersion: v1
kind: Service
metadata:
  name: flotilla
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
  ports:
    - {name: flotilla, port: 7401, targetPort: flotilla}
---
# One node at a time may be taken away, be it to empty a machine: two of three must stay.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: flotilla
  labels: {app.kubernetes.io/name: flotilla}
data:
  # For the command line, the archiver and the exporter.
  FLOTILLA_ENDPOINTS: flotilla-0.flotilla:7401,flotilla-1.flotilla:7401,flotilla-2.flotilla:7401
  FLOTILLA_LOG_LEVEL: info
  FLOTILLA_LOG_FORMAT: json
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: flotilla-access
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
data:
  access: |
    # What each client with a certificate may do; security.md has the rights. A client without a line may do nothing.
    client/exporter  observe  *
    client/archiver  archive  *
    client/etcd      admin    etcd*
    client/ops       admin    *
    # Each application needs a line like this one:
    #client/app      write    orders*
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flotilla
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
spec:
  serviceName: flotilla
  replicas: 3
  # All must start at once, since none becomes ready alone. Updates still go one by one, each until it is ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
      annotations: {kubectl.kubernetes.io/default-container: node}
    spec:
      # Kubernetes would add variables that begin with FLOTILLA_ for the services of these names.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
      # The pods of a StatefulSet all have the same volumes, and a subPath would never show a renewed secret. So a
      # container that listens on no port copies the node's own files, and the node sees only those.
      initContainers:
        - &copier
          name: copy-certs
          image: flotilla:latest
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -ec
            - |
              trap 'exit 0' TERM
              while true; do
                for file in ca.crt tls.crt tls.key; do
                  install -m 0440 "/etc/flotilla/secrets/$POD_NAME/$file" /etc/flotilla/certs/.next
                  mv -f /etc/flotilla/certs/.next "/etc/flotilla/certs/$file"
                done
                [ "$1" = always ] || exit 0
                sleep 5 & wait $!
              done
            - copy-certs
          args: [once]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          resources:
            requests: {cpu: 5m, memory: 8Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secrets, mountPath: /etc/flotilla/secrets, readOnly: true}
            - {name: certs, mountPath: /etc/flotilla/certs}
      containers:
        - name: node
          image: flotilla:latest
          imagePullPolicy: IfNotPresent
          command: [flotilla-node]
          env:
            - name: FLOTILLA_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: FLOTILLA_LISTEN, value: "0.0.0.0:7401"}
            - {name: FLOTILLA_ADVERTISE, value: "$(FLOTILLA_NAME).flotilla.$(POD_NAMESPACE).svc:7401"}
            - {name: FLOTILLA_DATA_DIR, value: /var/lib/flotilla/data}
            # A little below the memory limit of the container. Change both together.
            - {name: FLOTILLA_MEMORY_MAX_BYTES, value: "4000000000"}
            # The command line in the container shows the node's certificate too.
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
            - {name: FLOTILLA_ACCESS_FILE, value: /etc/flotilla/rights/access}
            - {name: FLOTILLA_TLS, value: require}
            - name: FLOTILLA_PEERS
              value: flotilla-0=flotilla-0.flotilla:7401,flotilla-1=flotilla-1.flotilla:7401,flotilla-2=flotilla-2.flotilla:7401
          envFrom: [configMapRef: {name: flotilla}]
          ports:
            - {name: flotilla, containerPort: 7401}
          # A node reads its log before it serves, however long that takes; it ends by itself when its disk hangs.
          startupProbe:
            tcpSocket: {port: flotilla}
            periodSeconds: 2
            failureThreshold: 1000000
          # A rollout or an eviction takes the next pod only when this one has its votes back.
          readinessProbe:
            exec: {command: [flotilla, node, ready, --endpoints, "127.0.0.1:7401", --timeout, "3"]}
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            tcpSocket: {port: flotilla}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: rights, mountPath: /etc/flotilla/rights, readOnly: true}
            - {name: tmp, mountPath: /tmp}
        - <<: *copier
          name: renew-certs
          args: [always]
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: rights, configMap: {name: flotilla-access}}
        - {name: certs, emptyDir: {medium: Memory}}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: flotilla-certs-flotilla-0
                  items:
                    - {key: ca.crt, path: flotilla-0/ca.crt}
                    - {key: tls.crt, path: flotilla-0/tls.crt}
                    - {key: tls.key, path: flotilla-0/tls.key}
              - secret:
                  name: flotilla-certs-flotilla-1
                  items:
                    - {key: ca.crt, path: flotilla-1/ca.crt}
                    - {key: tls.crt, path: flotilla-1/tls.crt}
                    - {key: tls.key, path: flotilla-1/tls.key}
              - secret:
                  name: flotilla-certs-flotilla-2
                  items:
                    - {key: ca.crt, path: flotilla-2/ca.crt}
                    - {key: tls.crt, path: flotilla-2/tls.crt}
                    - {key: tls.key, path: flotilla-2/tls.key}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: flotilla-archive
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: archiver}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 20Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: flotilla-archiver
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: archiver}
spec:
  replicas: 1
  # Two on different machines must never write the same database.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: archiver}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: archiver}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: archiver
          image: flotilla:latest
          imagePullPolicy: IfNotPresent
          command: [flotilla-archiver, run]
          env:
            - {name: FLOTILLA_DATABASE, value: /var/lib/flotilla/archive.sqlite}
            - {name: FLOTILLA_KEEP, value: "10"}
            - {name: FLOTILLA_LISTEN, value: "0.0.0.0:9465"}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          envFrom: [configMapRef: {name: flotilla}]
          ports:
            - {name: metrics, containerPort: 9465}
          readinessProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: archive, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: archive, persistentVolumeClaim: {claimName: flotilla-archive}}
        - {name: certs, secret: {secretName: flotilla-certs-archiver, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: flotilla-exporter
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: exporter}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: exporter}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: exporter}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: exporter
          image: flotilla:latest
          imagePullPolicy: IfNotPresent
          command: [flotilla-exporter]
          env:
            - {name: FLOTILLA_LISTEN, value: "0.0.0.0:9464"}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          envFrom: [configMapRef: {name: flotilla}]
          ports:
            - {name: metrics, containerPort: 9464}
          readinessProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: certs, secret: {secretName: flotilla-certs-exporter, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-exporter
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: exporter}
spec:
  selector: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: exporter}
  ports:
    - {name: metrics, port: 9464, targetPort: metrics}
