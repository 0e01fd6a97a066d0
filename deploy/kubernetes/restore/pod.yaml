# Restores a backup from its standard input into a new volume for conclave-0, see docs/operations/kubernetes.md.
# Give it your image.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-conclave-0, labels: {app.kubernetes.io/name: conclave}}
# As in statefulset.yaml.
spec: {accessModes: [ReadWriteOncePod], resources: {requests: {storage: 10Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: conclave-restore, labels: {app.kubernetes.io/name: conclave-restore}}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  # The same as in statefulset.yaml, so that the node can read its files.
  securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: restore
      image: registry.example.org/conclave:0.23.0
      args: [backup, restore, "-", --dir, /var/lib/conclave, --peer, "conclave-0.conclave-peers:7400"]
      stdin: true
      stdinOnce: true
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: data, mountPath: /var/lib/conclave}]
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-conclave-0}}
