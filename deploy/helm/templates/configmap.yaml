apiVersion: v1
kind: ConfigMap
{{ include "conclave.metadata" (list . "") }}
data:
  {{- include "conclave.variables" . | nindent 2 }}
