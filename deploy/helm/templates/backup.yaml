{{- define "conclave.backupContainer" -}}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: PART, value: {{ include "conclave.name" . }}.$(POD_NAME).part}
workingDir: /backups
volumeMounts: [{name: backups, mountPath: /backups}]
resources: {{ toJson .Values.backup.resources }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}

{{- define "conclave.pruneContainer" -}}
{{ include "conclave.image" . }}
{{ include "conclave.backupContainer" . }}
args: [backup, prune, --keep-days={{ .Values.backup.keepDays }}, --keep=2, {{ if .Values.backup.acceptLoss }}--accept-loss, {{ end }}{{ include "conclave.name" . }}.0.backup]
{{- end }}

{{- if .Values.backup.enabled }}
{{- $backup := .Values.backup }}
{{- $name := include "conclave.name" . }}
{{- $pods := list }}
{{- range int .Values.replicas | until }}
  {{- $pods = printf "%s-%d" $name . | append $pods }}
{{- end }}
# A node gives a backup only through its Unix socket, so the job runs the command in the node's pod.
apiVersion: batch/v1
kind: CronJob
{{ include "conclave.metadata" (list . "-backup") }}
spec:
  schedule: {{ quote $backup.schedule }}
  timeZone: {{ quote $backup.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: {{ int $backup.activeDeadlineSeconds }}
      template:
        # With the label of the nodes, the Services would select this pod.
        metadata: {labels: {app.kubernetes.io/name: {{ $name }}-backup}}
        spec:
          restartPolicy: Never
          serviceAccountName: {{ $name }}-backup
          enableServiceLinks: false
          securityContext: {{ toJson .Values.podSecurityContext }}
          {{- pick .Values "imagePullSecrets" "nodeSelector" "tolerations" | include "conclave.optional" | indent 10 }}
          initContainers:
            - name: make-room
              {{- include "conclave.pruneContainer" . | nindent 14 }}
            - name: create
              image: {{ quote $backup.image }}
              {{- include "conclave.backupContainer" . | nindent 14 }}
              command: [sh, -euc]
              args:
                - |
                  umask 077
                  # A failed job leaves its file. If a job that was started by hand loses its file here, Kubernetes retries it.
                  rm -f {{ $name }}.*.part
                  {{- if $backup.files }}
                  # The node cannot measure this volume through the pipe.
                  free=$(($(stat -f -c '%a * %S' .)))
                  further=$(({{ $backup.keepDays }} - $(find . -maxdepth 1 -name '{{ $name }}.*.backup' | wc -l)))
                  wanted="--free-bytes=$free --room-for=$((further > 0 ? further : 0))"
                  {{- else }}
                  wanted=--no-files
                  {{- end }}
                  for pod in {{ join " " $pods }}; do
                    kubectl exec "$pod" -c conclave -- \
                      conclave backup create $wanted {{ if $backup.acceptLoss }}--accept-loss {{ end }}- >"$PART" && exit
                    # An incomplete backup is better than none, so it stays if it is undamaged.
                    if kubectl exec -i "$pod" -c conclave -- conclave backup check --accept-loss - <"$PART" >/dev/null; then
                      sync "$PART"
                      mv -v "$PART" "{{ $name }}.$(date -u +%Y%m%dT%H%M%SZ).backup.incomplete"
                      exit 1
                    fi
                  done
                  echo "no node has made a backup" >&2
                  exit 1
            # `kubectl exec` can succeed although its output was cut short.
            - name: check
              {{- include "conclave.image" . | nindent 14 }}
              {{- include "conclave.backupContainer" . | nindent 14 }}
              args: [backup, check, {{ if $backup.acceptLoss }}--accept-loss, {{ end }}$(PART)]
            - name: keep
              image: {{ quote $backup.image }}
              {{- include "conclave.backupContainer" . | nindent 14 }}
              command: [sh, -euc]
              args:
                - |
                  sync "$PART"
                  mv -v "$PART" "{{ $name }}.$(date -u +%Y%m%dT%H%M%SZ).backup"
                  sync .
          containers:
            - name: prune
              {{- include "conclave.pruneContainer" . | nindent 14 }}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ $backup.persistence.existingClaim | default (print $name "-backups") | quote }}}
---
apiVersion: v1
kind: ServiceAccount
{{ include "conclave.metadata" (list . "-backup") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "conclave.metadata" (list . "-backup") }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get], resourceNames: {{ toJson $pods }}}
  # Over WebSocket, `kubectl exec` begins with a GET.
  - {apiGroups: [""], resources: [pods/exec], verbs: [get, create], resourceNames: {{ toJson $pods }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "conclave.metadata" (list . "-backup") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-backup}
subjects: [{kind: ServiceAccount, name: {{ $name }}-backup, namespace: {{ quote .Release.Namespace }}}]
{{- if not $backup.persistence.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backups
  namespace: {{ quote .Release.Namespace }}
  # Before a restore, an operator may delete all claims that have the label of the nodes.
  labels: {app.kubernetes.io/name: {{ $name }}-backup}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "conclave.claim" $backup.persistence | nindent 2 }}
{{- end }}
{{- end }}
