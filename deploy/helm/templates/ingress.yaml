{{- if .Values.ingress.enabled }}
{{- $ingress := .Values.ingress }}
{{- $backend := printf "{service: {name: %s-internal, port: {name: websocket}}}" (include "conclave.name" .) }}
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "conclave.metadata" (list . "") }}
  {{- include "conclave.optional" (pick $ingress "annotations") | indent 2 }}
spec:
  {{- include "conclave.optional" (dict "ingressClassName" $ingress.className) | indent 2 }}
  tls:
    - hosts: {{ include "conclave.ingressHosts" . }}
      secretName: {{ include "conclave.ingressSecret" . | quote }}
  rules:
    {{- range include "conclave.ingressHosts" . | fromJsonArray }}
    - host: {{ quote . }}
      http:
        paths:
          {{- if eq . $ingress.websocketHost }}
          - {path: /xmpp-websocket, pathType: Prefix, backend: {{ $backend }}}
          {{- end }}
          {{- if eq . $ingress.filesHost }}
          - {path: /files, pathType: Prefix, backend: {{ $backend }}}
          {{- end }}
          {{- if and $ingress.hostMeta (eq . $.Values.domain) }}
          # Some controllers refuse a dot in the other types of path.
          - {path: /.well-known/host-meta, pathType: ImplementationSpecific, backend: {{ $backend }}}
          - {path: /.well-known/host-meta.json, pathType: ImplementationSpecific, backend: {{ $backend }}}
          {{- end }}
    {{- end }}
{{- end }}
