{{/* The value `topology` in force. `helm upgrade --reuse-values` does not see the defaults of values that the old chart lacked. */}}
{{- define "conclave.topology" -}}
{{- $topology := dict "enabled" true "zoneFrom" "pod" "zoneLabel" "topology.kubernetes.io/zone" "image" "alpine/kubectl:1.34.1" }}
{{- range $key, $value := .Values.topology }}
  {{- $_ := set $topology $key $value }}
{{- end }}
{{- toJson (ternary (dict "enabled" false "zoneFrom" "") $topology (not $topology.enabled)) }}
{{- end }}

{{/*
Not empty if no two pods may share a machine. Existing pods may share one already, and their volumes may tie them to it. So `auto`
holds only for a release that is known to be new, and a label of the StatefulSet remembers that.
*/}}
{{- define "conclave.onePodPerMachine" -}}
{{- $name := include "conclave.name" . }}
{{- $holds := .Values.onePodPerMachine }}
{{- if not (kindIs "bool" $holds) }}
  {{- $secret := .Values.clusterSecret.existingSecret }}
  {{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- if not .Values.spreadOverMachines }}
    {{- $holds = false }}
  {{- else if $existing }}
    {{- $holds = dig "metadata" "labels" "conclave/one-pod-per-machine" "" $existing }}
  {{- else if and $secret (not (lookup "v1" "Secret" .Release.Namespace $secret)) }}
    {{- /* Argo CD and `helm template` need that Secret, but see no object. To them, every release looks new. */}}
    {{- $holds = false }}
  {{- else }}
    {{- /* The volumes outlive a release. Only a fourth pod can have shared a machine. */}}
    {{- $holds = and .Release.IsInstall (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-3" $name))) }}
  {{- end }}
{{- end }}
{{- if $holds }}true{{ end }}
{{- end }}

{{/* The value `affinity`, with the rule of one pod per machine added. */}}
{{- define "conclave.affinityApart" -}}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $pods := dict "matchLabels" (include "conclave.selector" . | fromYaml) }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $pods }}
{{- $_ := append (get $anti $required | default list) $term | set $anti $required }}
{{- set $affinity "podAntiAffinity" $anti | toJson }}
{{- end }}
