# Three nodes with TLS, the archiver and the exporter. Follow docs/operate/kubernetes.md, which explains how to create
# the Secrets and what to edit here: the image, volumes, memory and client permissions.
# For Prometheus, use pod-monitors.yaml or ../prometheus/prometheus.kubernetes.yml.
#
# Applying this file does not restart the nodes. After you change their pod template, run ops/kubernetes/rollout.
#
# WARNING: Do not apply this file unchanged to nodes that run without TLS. Restarted nodes would reject the other nodes,
# and clusters would lose their majority. See "Enabling TLS on existing pods" in the guide.

# Gives each node a DNS name even while its pod is unready, because nodes must connect to each other to become ready.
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
# Allows one eviction at a time, for example during `kubectl drain`.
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
  # Used by the command line, the archiver and the exporter.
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
    # Client permissions (docs/operate/security.md). Nodes reject a client that matches no line.
    client/exporter  observe  *
    client/archiver  archive  *
    client/etcd      admin    etcd*
    client/sqs       admin    *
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
  # The pods must start together, because a node cannot become ready alone.
  podManagementPolicy: Parallel
  # RollingUpdate would delete a pod while another pod is down, so ops/kubernetes/rollout replaces the pods instead.
  # The null removes the defaults that Kubernetes has added to an existing StatefulSet.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
      annotations: {kubectl.kubernetes.io/default-container: node}
    spec:
      # Service links would add variables that start with FLOTILLA_ but are not settings.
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
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: node}
      # All pods of a StatefulSet mount the same Secrets, and a subPath mount would not receive renewed certificates.
      # A separate container without open ports therefore copies this node's files, and the node sees only the copies.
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
            requests: {cpu: 5m, memory: 64Mi}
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
            # Kubernetes 1.35 and later copy this label from the host. Without the label, the node has no zone.
            - name: FLOTILLA_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: FLOTILLA_LISTEN, value: "0.0.0.0:7401"}
            - {name: FLOTILLA_ADVERTISE, value: "$(FLOTILLA_NAME).flotilla.$(POD_NAMESPACE).svc:7401"}
            - {name: FLOTILLA_DATA_DIR, value: /var/lib/flotilla/data}
            # Keep this value slightly below the container's memory limit.
            - {name: FLOTILLA_MEMORY_MAX_BYTES, value: "4000000000"}
            # The `flotilla` command in this container also uses the node's certificate.
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
            - {name: FLOTILLA_ACCESS_FILE, value: /etc/flotilla/rights/access}
            - {name: FLOTILLA_TLS, value: require}
            - name: FLOTILLA_PEERS
              value: flotilla-0=flotilla-0.flotilla:7401,flotilla-1=flotilla-1.flotilla:7401,flotilla-2=flotilla-2.flotilla:7401
          envFrom: [configMapRef: {name: flotilla}]
          ports:
            - {name: flotilla, containerPort: 7401}
          # Replaying the write-ahead log has no time limit. A node exits automatically if its disk hangs.
          startupProbe:
            tcpSocket: {port: flotilla}
            periodSeconds: 2
            failureThreshold: 1000000
          # Fails while the node's clusters cannot rely on it. The disruption budget then blocks the eviction of other
          # pods, and the rollout script waits. Release 0.5 rejects the flag --working, but ignores its variable.
          readinessProbe:
            exec:
              command: [env, FLOTILLA_READY_WORKING=true, flotilla, node, ready, --endpoints, "127.0.0.1:7401", --timeout, "3"]
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            tcpSocket: {port: flotilla}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 4Gi}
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
  # Two archivers on different hosts must never write to the same database.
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
            - {name: FLOTILLA_LISTEN, value: "0.0.0.0:9465"}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          envFrom: [configMapRef: {name: flotilla}]
          ports:
            - {name: metrics, containerPort: 9465}
          # After a crash, SQLite reads its whole write-ahead log before the archiver listens.
          startupProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1000000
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
            requests: {cpu: 50m, memory: 1Gi}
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
            requests: {cpu: 50m, memory: 512Mi}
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
