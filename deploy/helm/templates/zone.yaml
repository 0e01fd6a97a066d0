{{- /* Before Kubernetes 1.35, only the API tells a pod the labels of its machine. */}}
{{- define "conclave.zoneContainer" -}}
{{- $topology := include "conclave.topology" . | fromJson -}}
name: zone
image: {{ quote $topology.image }}
command: [sh, -euc]
args:
  - |
    # The file outlives a reboot of the machine, after which the API may still be down.
    [ ! -s zone.toml ] || exit 0
    zone=$(kubectl get node "$MACHINE" -o 'jsonpath={.metadata.labels.{{ replace "." "\\." $topology.zoneLabel }}}')
    echo "zone = \"$zone\"" | tee zone.toml
env: [{name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
workingDir: /run/conclave/zone
volumeMounts:
  - {name: zone, mountPath: /run/conclave/zone}
  - {name: zone-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
resources: {{ toJson .Values.resources }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}

{{- /* The token is a volume of its own, so that the node's container does not get it. */}}
{{- define "conclave.zoneVolumes" -}}
- {name: zone, emptyDir: {}}
- name: zone-token
  projected:
    sources:
      - serviceAccountToken: {path: token, expirationSeconds: 600}
      - configMap: {name: kube-root-ca.crt}
{{- end }}

{{- if eq (include "conclave.topology" . | fromJson).zoneFrom "api" }}
{{- $name := include "conclave.name" . }}
{{- $role := printf "%s:%s-zone" .Release.Namespace $name }}
apiVersion: v1
kind: ServiceAccount
{{ include "conclave.metadata" (list . "-zone") }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ quote $role }}, labels: {{ include "conclave.selector" . }}}
rules: [{apiGroups: [""], resources: [nodes], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ quote $role }}, labels: {{ include "conclave.selector" . }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}-zone, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
