{{- if .Values.networkPolicy.enabled }}
{{- $ports := include "conclave.ports" . | fromJson }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "conclave.metadata" (list . "") }}
spec:
  podSelector: {matchLabels: {{ include "conclave.selector" . }}}
  policyTypes: [Ingress]
  ingress:
    {{- /* A rule without ports would open all of them. */}}
    {{- with $ports.clients }}
    - ports:
        {{- range . }}
        - port: {{ .name }}
        {{- end }}
    {{- end }}
    - ports: [{port: peers}, {port: enter}]
      from: [{podSelector: {matchLabels: {{ include "conclave.selector" . }}}}]
    {{- if (.Values.forwarder).enabled }}
    - ports: [{port: api}]
      from: [{podSelector: {matchLabels: {app.kubernetes.io/name: {{ include "conclave.name" . }}-events}}}]
    {{- end }}
    {{- range prepend $ports.internal (dict "name" "http") }}
    - ports: [{port: {{ .name }}}]
      {{- include "conclave.optional" (dict "from" (get $.Values.networkPolicy.from .name)) | indent 6 }}
    {{- end }}
{{- end }}
{{- if and .Values.networkPolicy.enabled (.Values.forwarder).enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "conclave.metadata" (list . "-events") }}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: {{ include "conclave.name" . }}-events}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
      {{- include "conclave.optional" (dict "from" .Values.networkPolicy.from.http) | indent 6 }}
{{- end }}
