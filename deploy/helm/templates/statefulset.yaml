{{- /* deploy/kubernetes/statefulset.yaml gives the reasons for the fixed fields. deploy/helm/check holds the two equal. */}}
{{- $name := include "conclave.name" . }}
{{- $selector := include "conclave.selector" . }}
{{- $ports := include "conclave.ports" . | fromJson }}
{{- $topology := include "conclave.topology" . | fromJson }}
{{- $asksForZone := eq $topology.zoneFrom "api" }}
{{- $labels := dict }}
{{- $optional := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
{{- if include "conclave.onePodPerMachine" . }}
  {{- $_ := set $labels "conclave/one-pod-per-machine" "true" }}
  {{- $_ := include "conclave.affinityApart" . | fromJson | set $optional "affinity" }}
{{- end }}
{{- $seeds := list }}
{{- range min 3 .Values.replicas | int | until }}
  {{- $seeds = printf "%s-%d.%s-peers:7401" $name . $name | append $seeds }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
{{ include "conclave.metadata" (list . "" $labels) }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {matchLabels: {{ $selector }}}
  template:
    metadata:
      labels: {{ merge (fromYaml $selector) .Values.podLabels | toJson }}
      # A node reads its settings only at the start, so a change has to replace the pods.
      annotations: {{ merge (dict "checksum/settings" (include "conclave.variables" . | sha256sum)) .Values.podAnnotations | toJson }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- /* `helm upgrade --reuse-values` does not see the defaults of values that the old chart lacked. */}}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 21600 | int }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- include "conclave.optional" $optional | indent 6 }}
      topologySpreadConstraints:
        {{- if .Values.spreadOverMachines }}
        - maxSkew: 1
          minDomains: 3
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a tainted machine, such as the control plane, counts as one without pods, and no other may get a second.
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {{ $selector }}}
        {{- end }}
        - maxSkew: 1
          topologyKey: {{ $topology.zoneLabel | default "topology.kubernetes.io/zone" | quote }}
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {{ $selector }}}
      {{- if $asksForZone }}
      serviceAccountName: {{ $name }}-zone
      initContainers:
        - {{- include "conclave.zoneContainer" . | nindent 10 }}
      {{- end }}
      containers:
        - name: conclave
          {{- include "conclave.image" . | nindent 10 }}
          args: [serve]
          envFrom: [{configMapRef: {name: {{ $name }}}}]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: CONCLAVE_PEER_LISTEN, value: "{{ include "conclave.listenAddress" . }}:7400"}
            - {name: CONCLAVE_PEER_ADVERTISE, value: "$(POD_NAME).{{ $name }}-peers:7400"}
            - {name: CONCLAVE_SEEDS, value: {{ join "," $seeds | quote }}}
            - {name: CONCLAVE_CLUSTER_SECRET_FILE, value: /run/secrets/conclave/cluster/secret}
            - {name: CONCLAVE_CERTIFICATE, value: /run/secrets/conclave/tls/tls.crt}
            - {name: CONCLAVE_KEY, value: /run/secrets/conclave/tls/tls.key}
            - {name: CONCLAVE_HTTP, value: "{{ include "conclave.listenAddress" . }}:9222"}
            - {name: CONCLAVE_LOG_FORMAT, value: {{ (.Values.settings).log_format | default "json" | quote }}}
            {{- if $topology.enabled }}
            - {name: CONCLAVE_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- end }}
            {{- if eq $topology.zoneFrom "pod" }}
            - {name: CONCLAVE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ $topology.zoneLabel }}']"}}}
            {{- else if eq $topology.zoneFrom "machine" }}
            - {name: CONCLAVE_ZONE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- else if $asksForZone }}
            - {name: CONCLAVE_CONFIG, value: /run/conclave/zone/zone.toml}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            {{- range concat $ports.clients $ports.internal }}
            - {name: {{ .name }}, containerPort: {{ .containerPort }}}
            {{- end }}
            - {name: peers, containerPort: 7400}
            - {name: enter, containerPort: 7401}
            - {name: http, containerPort: 9222}
          startupProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 10800
            terminationGracePeriodSeconds: 60
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
          lifecycle:
            preStop: {exec: {command: [conclave, cluster, drain, --self, --when-safe, --linger, "5", --wait]}}
          resources: {{ toJson .Values.resources }}
          securityContext: {{ toJson .Values.securityContext }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/conclave}
            - {name: cluster, mountPath: /run/secrets/conclave/cluster, readOnly: true}
            - {name: tls, mountPath: /run/secrets/conclave/tls, readOnly: true}
            {{- if .Values.secretFiles }}
            - {name: files, mountPath: /run/secrets/conclave/files, readOnly: true}
            {{- end }}
            {{- if $asksForZone }}
            - {name: zone, mountPath: /run/conclave/zone, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        # 288 is 0440 in octal digits.
        - name: cluster
          secret: {secretName: {{ .Values.clusterSecret.existingSecret | default (print $name "-cluster") | quote }}, defaultMode: 288}
        - name: tls
          secret: {secretName: {{ include "conclave.tlsSecret" . | quote }}, defaultMode: 288}
        {{- with .Values.secretFiles }}
        - name: files
          projected:
            defaultMode: 288
            sources:
              {{- range $setting, $secret := . }}
              - secret: {name: {{ quote $secret.name }}, items: [{key: {{ quote $secret.key }}, path: {{ $setting }}}]}
              {{- end }}
        {{- end }}
        {{- if $asksForZone }}
        {{- include "conclave.zoneVolumes" . | nindent 8 }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "conclave.claim" .Values.persistence | nindent 8 }}
