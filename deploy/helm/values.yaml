# docs/guide/kubernetes.md is the manual of this chart.

# Required: the XMPP domain of the accounts, such as example.org. It never changes.
domain: ""
# The XMPP domain of the rooms; by default conference.DOMAIN. It never changes.
serviceDomain: ""

image:
  # Required: where you have pushed the image, such as registry.example.org/conclave.
  repository: ""
  # By default the chart's version.
  tag: ""
  pullPolicy: ""
imagePullSecrets: []

# NAME, with which the names of all objects begin. By default it is RELEASE-conclave, or RELEASE if that contains "conclave".
fullnameOverride: ""

# 3 or more, or 1 for a trial. Before you lower it, remove the nodes: see "Upgrade and scale" in docs/operations/kubernetes.md.
replicas: 3

# How long a pod may wait until the others can do without it. After that, the kubelet stops it, safe or not. It has to outlast the
# refill of another node's full volume: six hours are enough for 100 GiB at 5 MB/s. At least 900, so that an alert comes first.
terminationGracePeriodSeconds: 21600

# Any setting of docs/reference/configuration.md, with the limits at the same level. A change restarts the pods in turn.
# A setting with the scope "service" applies only to a new cluster; change it later with `conclave settings set`.
settings:
  # New rooms stay when their last occupant leaves.
  room_defaults: [persistentroom=1]
  # 6 of the volume's 10 GiB. Above that, nodes delete the oldest messages.
  # archive_bytes_max: 6442450944

# The settings that name a file, each with the Secret that holds the file.
secretFiles: {}
  # ldap_password_file: {name: ldap, key: password}
  # backend_secret_file: {name: backend, key: secret}

clusterSecret:
  # A Secret with the key `secret`. Without it, the chart generates one. Argo CD and `helm template` need it.
  existingSecret: ""

# The nodes' certificate, for `domain` and `serviceDomain`.
tls:
  # A Secret of the type kubernetes.io/tls; by default NAME-tls.
  secretName: ""
  # Lets cert-manager create and renew that Secret, and the one of the Ingress.
  certManager:
    enabled: false
    issuerRef: {name: "", kind: ClusterIssuer, group: cert-manager.io}
    extraDnsNames: []

# The volume of each node. Kubernetes does not let an upgrade change these.
persistence:
  size: 10Gi
  # By default the cluster's default class.
  storageClass: ""
  # A storage class without a CSI driver needs ReadWriteOnce.
  accessMode: ReadWriteOncePod

# "[::]", which includes IPv4, or "0.0.0.0". Empty means "[::]".
# The ports c2s, c2s-tls and 7401 always take both families.
listenAddress: ""

# `port` is the port of the Service.
ports:
  # These are on the Service NAME-clients.
  c2s: {enabled: true, port: 5222}
  c2s-tls: {enabled: true, port: 5223}
  s2s: {enabled: false, port: 5269}
  s2s-tls: {enabled: false, port: 5270}
  # WebSocket and files with the nodes' own TLS, in place of `ingress`.
  websocket: {enabled: false, port: 5281}
  # These are on the Service NAME-internal. Components also need secretFiles.components_file.
  components: {enabled: false, port: 5347}
  api: {enabled: false, port: 9280}

# The Service NAME-clients.
service:
  type: LoadBalancer
  # Local keeps the addresses of the clients. A node limits connections by address.
  externalTrafficPolicy: Local
  annotations: {}
  loadBalancerSourceRanges: []

# WebSocket and files through an ingress controller, which terminates TLS.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # Serves wss://HOST/xmpp-websocket.
  websocketHost: ""
  # Also serves https://DOMAIN/.well-known/host-meta, where web clients look that URL up.
  hostMeta: false
  # Serves https://HOST/files, and turns uploads on. The host should serve no other site.
  filesHost: ""
  # The certificate of these hosts; by default NAME-ingress-tls.
  tlsSecretName: ""

networkPolicy:
  enabled: true
  # Who may reach the ports that are not public, as peers of a NetworkPolicy. An empty list admits everybody.
  from:
    # Metrics.
    http: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
    # The pods of the release's namespace.
    components: [{podSelector: {}}]
    api: [{podSelector: {}}]
    # Name your ingress controller here.
    websocket: []

monitoring:
  # For the Prometheus Operator, which often selects objects by a label such as `release`.
  podMonitor: {enabled: false, labels: {}, interval: 15s}
  prometheusRule: {enabled: false, labels: {}}
  # A ConfigMap for Grafana's sidecar.
  dashboard: {enabled: false, labels: {grafana_dashboard: "1"}}

backup:
  enabled: false
  schedule: "17 3 * * *"
  timeZone: Etc/UTC
  # A job deletes older backups after it has verified the new one, or earlier if it needs their space.
  keepDays: 14
  # Keeps a backup also if it lacks data that no node can read, or files that do not fit. Set this only if they are lost for good.
  acceptLoss: false
  # Adds the uploaded files. If they do not fit on the volume, the backup is incomplete, and the job fails.
  files: true
  # A job that hangs would block all later ones.
  activeDeadlineSeconds: 21600
  # Any image with sh, find and kubectl. The nodes' image has no shell.
  image: alpine/kubectl:1.34.1
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  persistence:
    # Without it, the chart creates the claim NAME-backups.
    existingClaim: ""
    size: 50Gi
    storageClass: ""
    accessMode: ReadWriteOnce

# One pod that posts the events as webhooks. It needs ports.api.enabled, and the setting `events`.
forwarder:
  enabled: false
  # The receiver, with https.
  url: ""
  # Where the first start begins: oldest or now.
  after: oldest
  # The ids of events that the forwarder shall not post. It records each.
  setAside: []
  # Each of these four is {name: SECRET, key: KEY}. Required: the whsec_ secrets, and a token with the permission `events`.
  secret: {}
  token: {}
  # The CAs of the receiver and of the nodes' certificate, unless they are public.
  ca: {}
  apiCa: {}
  resources:
    requests: {cpu: 50m, memory: 64Mi}
  # The volume of the cursor. By default it has the storageClass and the accessMode of the nodes' volumes.
  persistence: {size: 1Gi}

# These values follow from the measured sizes in docs/reference/performance.md. Add the archives and uploaded files to the volume.
#
#   accounts    rooms   memory: request, limit   persistence.size   restart on two cores
#     10,000    5,000   512Mi, 2Gi               10Gi               1 s
#    100,000   50,000   2Gi, 4Gi                 20Gi               6 s
#
# Request 250m of CPU for each 500,000 messages a day. A limit on CPU prolongs a restart.
resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 2Gi}
# Two nodes on one machine would crash together, and with them the majority. Turn this off for a trial on fewer than three machines.
spreadOverMachines: true
# Also keeps a fourth and further pods apart, so each needs a machine. `auto` is true for a new release with `spreadOverMachines`,
# and leaves an existing one as it is. Argo CD and `helm template` cannot tell them apart: there, set true for a new release.
onePodPerMachine: auto

# Tells each node its machine and its zone.
topology:
  enabled: true
  # pod: from the pod's label. Kubernetes 1.35 and newer copy topology.kubernetes.io/zone there from the machine.
  # api: an init container reads the machine's label. The chart creates a ClusterRole that may get nodes.
  # machine: each machine is a zone. This is for pods that share machines, and whose volumes keep them there.
  zoneFrom: pod
  zoneLabel: topology.kubernetes.io/zone
  # For that init container: any image with sh, tee and kubectl.
  image: alpine/kubectl:1.34.1

nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
podAnnotations: {}
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
