{{- /* `helm upgrade --reuse-values` does not see the defaults of values that the old chart lacked. */}}
{{- if (.Values.forwarder).enabled }}
{{- $forwarder := .Values.forwarder }}
{{- $name := include "conclave.name" . }}
{{- $labels := dict "app.kubernetes.io/name" (print $name "-events") }}
{{- $files := dict "secret-file" $forwarder.secret "token-file" $forwarder.token "ca-file" $forwarder.ca "api-ca-file" $forwarder.apiCa }}
# A StatefulSet never runs two pods at once, and its claim keeps the cursor when the release is removed.
apiVersion: apps/v1
kind: StatefulSet
{{ include "conclave.metadata" (list . "-events") }}
spec:
  serviceName: {{ $name }}-events
  replicas: 1
  # With the default policy, an upgrade would not replace a pod that fails for a wrong value.
  podManagementPolicy: Parallel
  selector: {matchLabels: {{ toJson $labels }}}
  template:
    metadata: {labels: {{ toJson $labels }}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- pick .Values "imagePullSecrets" "nodeSelector" "tolerations" | include "conclave.optional" | indent 6 }}
      containers:
        - name: forward
          {{- include "conclave.image" . | nindent 10 }}
          args:
            - events
            - forward
            - {{ quote $forwarder.url }}
            - --after={{ $forwarder.after | default "oldest" }}
            - --cursor-file=/var/lib/conclave-forward/cursor
            - --api-tls-name={{ .Values.domain }}
            {{- if include "conclave.scrapesForwarder" . }}
            - --http={{ include "conclave.listenAddress" . }}:9230
            {{- end }}
            {{- range $forwarder.setAside }}
            - --set-aside={{ . }}
            {{- end }}
            # Through a Service, an open connection would stay with a node that is cut off.
            {{- range int .Values.replicas | until }}
            - --api=https://{{ $name }}-{{ . }}.{{ $name }}-peers:9280
            {{- end }}
            {{- range $flag, $secret := $files }}
            {{- if $secret }}
            - --{{ $flag }}=/run/secrets/conclave/{{ $flag }}
            {{- end }}
            {{- end }}
          ports: [{name: http, containerPort: 9230}]
          {{- include "conclave.optional" (pick $forwarder "resources") | indent 10 }}
          securityContext: {{ toJson .Values.securityContext }}
          volumeMounts:
            - {name: cursor, mountPath: /var/lib/conclave-forward}
            - {name: files, mountPath: /run/secrets/conclave, readOnly: true}
      volumes:
        - name: files
          projected:
            defaultMode: 288
            sources:
              {{- range $flag, $secret := $files }}
              {{- with $secret }}
              - secret: {name: {{ quote .name }}, items: [{key: {{ quote .key }}, path: {{ $flag }}}]}
              {{- end }}
              {{- end }}
  volumeClaimTemplates:
    - metadata: {name: cursor}
      spec:
        {{- merge dict ($forwarder.persistence | default dict) (dict "size" "1Gi") .Values.persistence | include "conclave.claim" | nindent 8 }}
{{- end }}
