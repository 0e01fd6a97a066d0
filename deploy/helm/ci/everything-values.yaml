# Turns every part of the chart on, for deploy/helm/check.
domain: example.org
image: {repository: registry.example.org/conclave, pullPolicy: Always}
imagePullSecrets: [{name: registry}]
replicas: 5
terminationGracePeriodSeconds: 1000000
settings:
  admins: [ada@example.org, bob@example.org]
  archive_bytes_max: 6442450944
  archive_days: 0
  backend_url: https://127.0.0.1:8443/questions
  elect_on_death: false
  log_format: human
secretFiles:
  backend_secret_file: {name: backend, key: secret}
  components_file: {name: components, key: list}
tls:
  certManager: {enabled: true, issuerRef: {name: acme}, extraDnsNames: ["*.example.org"]}
ports:
  c2s-tls: {port: 443}
  s2s: {enabled: true}
  s2s-tls: {enabled: true}
  components: {enabled: true}
  api: {enabled: true}
service: {annotations: {example.org/pool: public}, loadBalancerSourceRanges: [203.0.113.0/24]}
ingress:
  enabled: true
  className: web
  annotations: {example.org/body-size: 100m}
  websocketHost: chat.example.org
  hostMeta: true
  filesHost: upload.example.org
monitoring:
  podMonitor: {enabled: true, labels: {release: prometheus}}
  prometheusRule: {enabled: true, labels: {release: prometheus}}
  dashboard: {enabled: true}
backup: {enabled: true, persistence: {storageClass: slow}}
forwarder:
  enabled: true
  url: https://127.0.0.1:8443/events
  setAside: [7-42-1798761600120]
  secret: {name: backend, key: secret}
  token: {name: events, key: token}
  ca: {name: conclave-tls, key: tls.crt}
  apiCa: {name: conclave-tls, key: tls.crt}
spreadOverMachines: false
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: chat, operator: Exists}]
affinity: {nodeAffinity: {}}
priorityClassName: high
podAnnotations: {example.org/owner: chat}
podLabels: {team: chat}
extraEnv: [{name: RUST_BACKTRACE, value: "1"}]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
