{{- if not .Values.clusterSecret.existingSecret }}
{{- $old := lookup "v1" "Secret" .Release.Namespace (print (include "conclave.name" .) "-cluster") }}
apiVersion: v1
kind: Secret
{{ include "conclave.metadata" (list . "-cluster") }}
  # The volumes outlive the release, too.
  annotations: {helm.sh/resource-policy: keep}
data:
  secret: {{ dig "data" "secret" (randAlphaNum 64 | b64enc) $old | quote }}
{{- end }}
