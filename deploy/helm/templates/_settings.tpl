{{/* The settings that follow from other values. `settings` takes precedence. */}}
{{- define "conclave.derivedSettings" -}}
domain: {{ quote .Values.domain }}
{{- include "conclave.optional" (dict "service_domain" .Values.serviceDomain) }}
{{- if eq (int .Values.replicas) 1 }}
initial_nodes: 1
{{- end }}
{{- range include "conclave.listeners" . | fromYamlArray }}
{{- if and .standard (not (index $.Values.ports .name).enabled) }}
{{ .setting }}: ""
{{- end }}
{{- end }}
{{- $ports := include "conclave.ports" . | fromJson }}
{{- range concat $ports.clients $ports.internal }}
{{- if not .standard }}
{{ .setting }}: "{{ include "conclave.listenAddress" $ }}:{{ .containerPort }}"
{{- end }}
{{- end }}
{{- if .Values.ingress.enabled }}
websocket_behind_proxy: true
{{- with .Values.ingress.websocketHost }}
websocket_url: wss://{{ . }}/xmpp-websocket
{{- end }}
{{- with .Values.ingress.filesHost }}
files_url: https://{{ . }}/files
{{- end }}
{{- end }}
{{- range $setting, $_ := .Values.secretFiles }}
{{ $setting }}: /run/secrets/conclave/files/{{ $setting }}
{{- end }}
{{- end }}

{{/* The settings as environment variables. */}}
{{- define "conclave.variables" -}}
{{- $variables := dict }}
{{- range list (include "conclave.derivedSettings" . | fromYaml) .Values.settings }}
  {{- range $setting, $value := . }}
    {{- $variable := print "CONCLAVE_" (upper $setting) }}
    {{- if kindIs "slice" $value }}
      {{- if join "" $value | contains "," }}
        {{- fail (printf "settings.%s: an item contains a comma, at which the node would split it" $setting) }}
      {{- end }}
      {{- $_ := join "," $value | set $variables $variable }}
    {{- else if kindIs "string" $value }}
      {{- $_ := set $variables $variable $value }}
    {{- else if not (kindIs "invalid" $value) }}
      {{- /* `toString` would write a large number with an exponent. */}}
      {{- $_ := toJson $value | set $variables $variable }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toYaml $variables }}
{{- end }}
