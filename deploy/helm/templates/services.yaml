apiVersion: v1
kind: Service
{{ include "conclave.metadata" (list . "-peers") }}
spec:
  clusterIP: None
  # Nodes need each other to become ready.
  publishNotReadyAddresses: true
  selector: {{ include "conclave.selector" . }}
  ports:
    - {name: peers, port: 7400}
    - {name: enter, port: 7401}
{{- range $service, $ports := include "conclave.ports" . | fromJson }}
{{- if $ports }}
{{- $given := eq $service "clients" | ternary $.Values.service (dict "type" "ClusterIP") }}
---
apiVersion: v1
kind: Service
{{ include "conclave.metadata" (list $ (print "-" $service)) }}
  {{- include "conclave.optional" (pick $given "annotations") | indent 2 }}
spec:
  type: {{ $given.type }}
  {{- if ne $given.type "ClusterIP" }}
  {{- include "conclave.optional" (pick $given "externalTrafficPolicy" "loadBalancerSourceRanges") | indent 2 }}
  {{- end }}
  selector: {{ include "conclave.selector" $ }}
  ports:
    {{- range $ports }}
    - {name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }}}
    {{- end }}
{{- end }}
{{- end }}
