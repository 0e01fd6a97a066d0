{{- /* The rules that values.schema.json cannot express, or cannot explain. */}}
{{- $name := include "conclave.name" . }}
{{- $_ := required "domain is required: the XMPP domain of the accounts, such as example.org" .Values.domain }}
{{- $_ := required "image.repository is required, such as registry.example.org/conclave" .Values.image.repository }}

{{- /* The name of a CronJob has at most 52 characters, and ours ends in -backup. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" $name) }}
  {{- fail (printf "the name %s must begin with a letter, and have at most 45 characters and no dot; set fullnameOverride" $name) }}
{{- end }}
{{- if regexMatch ":[^/]*$" .Values.image.repository }}
  {{- fail "image.repository must not have a tag; use image.tag" }}
{{- end }}
{{- if eq (int .Values.replicas) 2 }}
  {{- fail "replicas: two nodes stop when either fails; use 3 or more, or 1 for a trial" }}
{{- end }}
{{- if and .Values.tls.certManager.enabled (not .Values.tls.certManager.issuerRef.name) }}
  {{- fail "tls.certManager.enabled needs tls.certManager.issuerRef.name" }}
{{- end }}

{{- if .Values.ingress.enabled }}
  {{- if not (or .Values.ingress.websocketHost .Values.ingress.filesHost) }}
    {{- fail "ingress.enabled needs ingress.websocketHost or ingress.filesHost" }}
  {{- else if and .Values.ingress.hostMeta (not .Values.ingress.websocketHost) }}
    {{- fail "ingress.hostMeta needs ingress.websocketHost" }}
  {{- else if .Values.ports.websocket.enabled }}
    {{- fail "turn off ports.websocket.enabled or ingress.enabled: behind an Ingress the port has no TLS, and must not be public" }}
  {{- else if and .Values.tls.certManager.enabled (eq (include "conclave.tlsSecret" .) (include "conclave.ingressSecret" .)) }}
    {{- fail "ingress.tlsSecretName must differ from tls.secretName, because cert-manager writes a certificate to each" }}
  {{- end }}
{{- end }}

{{- $given := merge dict (.Values.settings | default dict) (.Values.secretFiles | default dict) }}
{{- if and .Values.ports.components.enabled (not $given.components_file) }}
  {{- fail "ports.components.enabled needs secretFiles.components_file" }}
{{- end }}
{{- if and (eq (toString $given.accounts) "host") (not $given.host_secret_file) }}
  {{- fail "settings.accounts=host needs secretFiles.host_secret_file" }}
{{- end }}
{{- if and (or $given.guarded_joins $given.guarded_messages) (not $given.backend_url) }}
  {{- fail "guarded rooms need settings.backend_url" }}
{{- end }}
{{- if and $given.backend_url (not $given.backend_secret_file) }}
  {{- fail "settings.backend_url needs secretFiles.backend_secret_file" }}
{{- end }}
{{- with .Values.forwarder }}
  {{- if and .enabled (not (and .url .secret .token $.Values.ports.api.enabled)) }}
    {{- fail "forwarder.enabled needs forwarder.url, forwarder.secret, forwarder.token and ports.api.enabled" }}
  {{- end }}
{{- end }}
{{- if and (eq (toString $given.shard_replicas) "5") (lt (int .Values.replicas) 5) }}
  {{- fail "settings.shard_replicas=5 needs five nodes; raise replicas" }}
{{- end }}
{{- $topology := include "conclave.topology" . | fromJson }}
{{- if and (eq $topology.zoneFrom "pod") (not (regexMatch "^topology.kubernetes.io/(zone|region)$" $topology.zoneLabel)) }}
  {{- fail "Kubernetes does not copy this topology.zoneLabel to pods; set topology.zoneFrom=api" }}
{{- end }}
{{- range .Values.extraEnv }}
  {{- if and (eq .name "CONCLAVE_CONFIG") (eq $topology.zoneFrom "api") }}
    {{- fail "topology.zoneFrom=api needs CONCLAVE_CONFIG for itself; move the content of your file to settings" }}
  {{- end }}
{{- end }}
{{- $values := dict "domain" "domain" "service_domain" "serviceDomain" "certificate" "tls" "key" "tls" "dir" "persistence"
  "cluster_secret_file" "clusterSecret" "http" "monitoring" "seeds" "" "peer_listen" "" "peer_advertise" "" "enter_listen" ""
  "zone" "topology" "machine" "topology" }}
{{- range include "conclave.listeners" . | fromYamlArray }}
  {{- $_ := set $values .setting (print "ports." .name) }}
{{- end }}
{{- range $setting, $value := $values }}
  {{- if hasKey $given $setting }}
    {{- fail (printf "the chart makes the setting %s itself; remove it%s" $setting (and $value (print ", and use the value " $value))) }}
  {{- end }}
{{- end }}

{{- /* A node whose domains differ from its cluster's does not start. */}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace $name).data }}
  {{- $old := print .CONCLAVE_DOMAIN " and " (.CONCLAVE_SERVICE_DOMAIN | default (print "conference." .CONCLAVE_DOMAIN)) }}
  {{- if ne $old (print $.Values.domain " and " (include "conclave.serviceDomain" $)) }}
    {{- fail (print "domain and serviceDomain cannot change: this cluster has " $old) }}
  {{- end }}
{{- end }}

{{- /* Only a ready pod counts. A removed node exits, and so does one with a wrong setting, whose correction must pass. */}}
{{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec }}
  {{- $serving := list }}
  {{- range untilStep (int $.Values.replicas) (int .replicas) 1 }}
    {{- $pod := printf "%s-%d" $name . }}
    {{- range lookup "v1" "Pod" $.Release.Namespace $pod | dig "status" "conditions" list }}
      {{- if and (eq .type "Ready") (eq .status "True") }}
        {{- $serving = append $serving $pod }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if $serving }}
    {{- $kubectl := print "kubectl -n " $.Release.Namespace }}
    {{- list
      (printf "replicas: %v would stop pods that still serve, and their shards with them: %s" $.Values.replicas (join ", " $serving))
      (printf "Keep replicas at %v, or remove their nodes first:" .replicas)
      (printf "  1. Find their node numbers by their addresses: %s exec %s-0 -- conclave cluster status" $kubectl $name)
      (printf "  2. For one after the other: %s exec %s-0 -- conclave cluster remove NODE --wait" $kubectl $name)
      "     Add --yes if fewer than three nodes remain."
      "  3. Repeat this upgrade."
      (printf "  4. Delete their volumes: %s delete pvc data-%s" $kubectl (join " data-" $serving))
      | join "\n" | fail }}
  {{- end }}
{{- end }}
