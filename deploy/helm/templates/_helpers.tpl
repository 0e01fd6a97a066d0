{{- define "conclave.name" -}}
{{ .Values.fullnameOverride | default (contains "conclave" .Release.Name | ternary .Release.Name (print .Release.Name "-conclave")) }}
{{- end }}

{{/* A selector cannot change, so this is the one label of deploy/kubernetes. Its value keeps two releases apart. */}}
{{- define "conclave.selector" -}}
{app.kubernetes.io/name: {{ include "conclave.name" . }}}
{{- end }}

{{/* Takes a list: the root, the suffix of the object's name, and optionally more labels. */}}
{{- define "conclave.metadata" -}}
{{- $name := include "conclave.name" (first .) -}}
metadata:
  name: {{ $name }}{{ index . 1 }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels: {{ merge (dict "app.kubernetes.io/name" $name) (index (append . dict) 2 | default dict) | toJson }}
{{- end }}

{{/* The fields of a dict that are not empty. */}}
{{- define "conclave.optional" -}}
{{- range $field, $value := . }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "conclave.image" -}}
image: {{ print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- include "conclave.optional" (dict "imagePullPolicy" .Values.image.pullPolicy) }}
{{- end }}

{{- define "conclave.claim" -}}
accessModes: [{{ .accessMode }}]
resources: {requests: {storage: {{ .size }}}}
{{- include "conclave.optional" (dict "storageClassName" .storageClass) }}
{{- end }}

{{- define "conclave.serviceDomain" -}}
{{ .Values.serviceDomain | default (print "conference." .Values.domain) }}
{{- end }}

{{- define "conclave.tlsSecret" -}}
{{ .Values.tls.secretName | default (print (include "conclave.name" .) "-tls") }}
{{- end }}

{{- define "conclave.ingressSecret" -}}
{{ .Values.ingress.tlsSecretName | default (print (include "conclave.name" .) "-ingress-tls") }}
{{- end }}

{{- define "conclave.ingressHosts" -}}
{{- with .Values.ingress -}}
{{ list .websocketHost .filesHost (ternary $.Values.domain "" .hostMeta) | compact | uniq | toJson }}
{{- end }}
{{- end }}

{{/* Each key of the value `ports`. A node listens on the `standard` ones unless their setting is empty. */}}
{{- define "conclave.listeners" -}}
- {name: c2s, setting: c2s, containerPort: 5222, service: clients, standard: true}
- {name: c2s-tls, setting: c2s_tls, containerPort: 5223, service: clients, standard: true}
- {name: s2s, setting: s2s, containerPort: 5269, service: clients}
- {name: s2s-tls, setting: s2s_tls, containerPort: 5270, service: clients}
- {name: websocket, setting: websocket, containerPort: 5281, service: {{ ternary "internal" "clients" .Values.ingress.enabled }}}
- {name: components, setting: component_listen, containerPort: 5347, service: internal}
- {name: api, setting: api, containerPort: 9280, service: internal}
{{- end }}

{{/* The listeners that are on, by their Service. */}}
{{- define "conclave.ports" -}}
{{- $ports := dict "clients" list "internal" list }}
{{- range include "conclave.listeners" . | fromYamlArray }}
  {{- $given := index $.Values.ports .name }}
  {{- if or $given.enabled (and (eq .name "websocket") $.Values.ingress.enabled) }}
    {{- $_ := set . "port" $given.port | append (get $ports .service) | set $ports .service }}
  {{- end }}
{{- end }}
{{- toJson $ports }}
{{- end }}

{{/* Empty if not. */}}
{{- define "conclave.scrapesForwarder" -}}
{{- if and (.Values.forwarder).enabled .Values.monitoring.podMonitor.enabled }}true{{ end }}
{{- end }}

{{- define "conclave.listenAddress" -}}
{{- .Values.listenAddress | default "[::]" }}
{{- end }}
