{{- with .Values.monitoring }}
{{- if .podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "conclave.metadata" (list $ "" .podMonitor.labels) }}
spec:
  selector: {matchLabels: {{ include "conclave.selector" $ }}}
  podMetricsEndpoints:
    - port: http
      interval: {{ .podMonitor.interval }}
      # No rule here may drop a pod that is not ready or terminates: a node that waits to stop is both, and has an alarm to show.
      relabelings:
        # The alerts need "conclave" in the name of the job.
        - {action: replace, targetLabel: job, replacement: conclave/{{ $.Release.Name }}}
        # A pod keeps its name at a restart, but not its address.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "conclave.metadata" (list $ "" .prometheusRule.labels) }}
spec:
  {{- $.Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if .dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
{{ include "conclave.metadata" (list $ "-dashboard" .dashboard.labels) }}
data:
  conclave.json: {{ $.Files.Get "files/dashboard.json" | toJson }}
{{- end }}
{{- end }}
