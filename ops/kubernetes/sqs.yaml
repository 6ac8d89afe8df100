# Three SQS gateways for the nodes in flotilla.yaml. See docs/build/sqs.md. Set your image below, and then run:
#
#   flotilla certs create certs --client sqs --host flotilla-sqs.flotilla.svc
#   (umask 077; echo "app $(openssl rand -hex 20)" >certs/client/sqs/access-keys)
#   kubectl -n flotilla create secret generic flotilla-certs-sqs --from-file certs/client/sqs
#   kubectl -n flotilla apply -f ops/kubernetes/sqs.yaml
#
# Clients use the endpoint https://flotilla-sqs.flotilla.svc:9324.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: flotilla-sqs
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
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
            matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
      containers:
        - name: sqs
          image: flotilla:latest
          imagePullPolicy: IfNotPresent
          command: [flotilla-sqs]
          env:
            - {name: FLOTILLA_LISTEN, value: "0.0.0.0:9324"}
            - {name: FLOTILLA_METRICS_LISTEN, value: "0.0.0.0:9467"}
            - {name: FLOTILLA_ACCESS_KEYS_FILE, value: /etc/flotilla/certs/access-keys}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          envFrom: [configMapRef: {name: flotilla}]
          ports:
            - {name: metrics, containerPort: 9467}
            - {name: client, containerPort: 9324}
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
            requests: {cpu: 250m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: certs, secret: {secretName: flotilla-certs-sqs, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla-sqs
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
---
apiVersion: v1
kind: Service
metadata:
  name: flotilla-sqs
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
spec:
  selector: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: sqs}
  ports:
    - {name: client, port: 9324, targetPort: client}
