# Three etcd gateways for the nodes in flotilla.yaml. See docs/build/etcd.md. Set your image below, and then run:
#
#   flotilla certs create certs --client etcd --host flotilla-etcd.flotilla.svc
#   kubectl -n flotilla create secret generic flotilla-certs-etcd --from-file certs/client/etcd
#   kubectl -n flotilla apply -f ops/kubernetes/etcd.yaml
#
# Each client needs a certificate, and a line in the ConfigMap flotilla-access, such as: client/patroni write etcd
apiVersion: apps/v1
kind: Deployment
metadata:
  name: flotilla-etcd
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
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
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
      containers:
        - name: etcd
          image: flotilla:latest
          imagePullPolicy: IfNotPresent
          command: [flotilla-etcd]
          env:
            # Clients reach all pods through one Service, so the pods present themselves as one etcd member.
            - {name: FLOTILLA_NAME, value: flotilla-etcd}
            - {name: FLOTILLA_MEMBERS, value: dialled}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: FLOTILLA_LISTEN, value: "0.0.0.0:2379"}
            - {name: FLOTILLA_ADVERTISE_CLIENT_URL, value: "https://flotilla-etcd.$(NAMESPACE).svc:2379"}
            - {name: FLOTILLA_METRICS_LISTEN, value: "0.0.0.0:9466"}
            # Keep this value slightly below the container's memory limit.
            - {name: FLOTILLA_MEMORY_MAX_BYTES, value: "4000000000"}
            # Set this to "true" once the store exists. Otherwise the gateway creates an empty store if the nodes lose
            # all their volumes.
            - {name: FLOTILLA_NEVER_CREATE, value: "false"}
            - {name: FLOTILLA_ACCESS_FILE, value: /etc/flotilla/rights/access}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          envFrom: [configMapRef: {name: flotilla}]
          ports:
            - {name: metrics, containerPort: 9466}
            - {name: client, containerPort: 2379}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 250m, memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: rights, mountPath: /etc/flotilla/rights, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: certs, secret: {secretName: flotilla-certs-etcd, defaultMode: 0440}}
        - {name: rights, configMap: {name: flotilla-access}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla-etcd
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-etcd
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
spec:
  selector: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: etcd}
  ports:
    - {name: client, port: 2379, targetPort: client}
