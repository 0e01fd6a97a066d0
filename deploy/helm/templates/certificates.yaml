{{- $manager := .Values.tls.certManager }}
{{- if $manager.enabled }}
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "conclave.metadata" (list . "") }}
spec:
  secretName: {{ include "conclave.tlsSecret" . | quote }}
  issuerRef: {{ toJson $manager.issuerRef }}
  dnsNames: {{ concat (list .Values.domain (include "conclave.serviceDomain" .)) $manager.extraDnsNames | uniq | toJson }}
{{- if .Values.ingress.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "conclave.metadata" (list . "-ingress") }}
spec:
  secretName: {{ include "conclave.ingressSecret" . | quote }}
  issuerRef: {{ toJson $manager.issuerRef }}
  dnsNames: {{ include "conclave.ingressHosts" . }}
{{- end }}
{{- end }}
