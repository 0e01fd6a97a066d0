# Reads the volume of the chart's backups, see docs/operations/kubernetes.md.
apiVersion: v1
kind: Pod
metadata: {name: conclave-backups, labels: {app.kubernetes.io/name: conclave-backups}}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  # The owner of the files.
  securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: read
      image: busybox:1.37
      # A forgotten pod ends after six hours, so that a job on another machine gets the volume.
      command: [sleep, "21600"]
      workingDir: /backups
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: backups, mountPath: /backups, readOnly: true}]
  volumes:
    - {name: backups, persistentVolumeClaim: {claimName: conclave-backups}}
