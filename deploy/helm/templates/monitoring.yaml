{{- $forwarderJob := printf "conclave/%s/forwarder" .Release.Name }}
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
{{- if include "conclave.scrapesForwarder" $ }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "conclave.metadata" (list $ "-events" .podMonitor.labels) }}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: {{ include "conclave.name" $ }}-events}}
  podMetricsEndpoints:
    - port: http
      interval: {{ .podMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $forwarderJob }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
{{- if .prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "conclave.metadata" (list $ "" .prometheusRule.labels) }}
spec:
  {{- $.Files.Get "files/alerts.yaml" | nindent 2 }}
  {{- if include "conclave.scrapesForwarder" $ }}
    # ConclaveForwarderDown knows only the targets of the last day. The chart knows that this one must exist.
    - name: conclave-forwarder
      rules:
        - alert: ConclaveForwarderMissing
          expr: absent_over_time(up{namespace="{{ $.Release.Namespace }}", job="{{ $forwarderJob }}"}[1d])
          for: 15m
          labels: {severity: page}
          annotations:
            summary: "{{ $forwarderJob }} does not run, so no webhooks are sent"
            description: Look for a pending pod, or for a missing Secret or volume. The events wait in the cluster.
  {{- end }}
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
