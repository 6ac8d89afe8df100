# A temporary pod that mounts the archive and the operator's certificate, because the archiver does not have permission
# to restore. The pod exits after one day. See "Restoring a backup" in docs/operate/kubernetes.md.
apiVersion: v1
kind: Pod
metadata:
  name: flotilla-ops
  labels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: ops}
spec:
  restartPolicy: Never
  enableServiceLinks: false
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 7400
    runAsGroup: 7400
    fsGroup: 7400
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  # Only one host at a time can mount the archive's volume. Remove this affinity if the archiver is not running.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {app.kubernetes.io/name: flotilla, app.kubernetes.io/component: archiver}
  containers:
    - name: ops
      image: flotilla:latest
      imagePullPolicy: IfNotPresent
      command: [sleep, "86400"]
      env:
        - {name: FLOTILLA_DATABASE, value: /var/lib/flotilla/archive.sqlite}
        - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
      envFrom: [configMapRef: {name: flotilla}]
      resources:
        requests: {cpu: 50m, memory: 1Gi}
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
    - {name: certs, secret: {secretName: flotilla-certs-ops, defaultMode: 0440}}
    - {name: tmp, emptyDir: {}}
