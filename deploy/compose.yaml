# Three nodes of Conclave on one machine, which form one cluster by themselves. In this directory:
#
#   openssl rand -hex 32 > cluster-secret
#   mkdir -p tls      with fullchain.pem and key.pem in it, for DOMAIN and conference.DOMAIN
#   sudo chown 65532 cluster-secret tls/*.pem && sudo chmod 400 cluster-secret tls/key.pem
#   DOMAIN=example.org docker compose up -d
#   docker compose exec node1 conclave user add romeo
#
# The files belong to the user of the image, because Compose gives them to the containers as they are. A certificate for a trial:
#
#   openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj /CN=example.org \
#     -addext subjectAltName=DNS:example.org,DNS:conference.example.org -keyout tls/key.pem -out tls/fullchain.pem
#
# One machine is one point of failure. For a service that survives the loss of a machine, run each node on its own.
name: conclave

x-node: &node
  image: ${CONCLAVE_IMAGE:-conclave}
  build: {context: .., dockerfile: deploy/Dockerfile}
  restart: unless-stopped
  # The node hands over what it leads, and its clients.
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Each client needs an open file.
  ulimits: {nofile: 1048576}
  secrets: [cluster-secret]

# Any setting of `conclave serve --help` can stand here, as CONCLAVE_ and its name in capitals.
x-settings: &settings
  CONCLAVE_DOMAIN: ${DOMAIN:-localhost}
  CONCLAVE_PEER_LISTEN: "0.0.0.0:7400"
  CONCLAVE_SEEDS: node1:7401,node2:7401,node3:7401
  CONCLAVE_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
  CONCLAVE_CERTIFICATE: /tls/fullchain.pem
  CONCLAVE_KEY: /tls/key.pem
  # New rooms stay when their last occupant leaves.
  CONCLAVE_ROOM_DEFAULTS: persistentroom=1

services:
  node1:
    <<: *node
    environment: {<<: *settings, CONCLAVE_PEER_ADVERTISE: "node1:7400"}
    ports: ["5222:5222"]
    volumes: ["node1:/var/lib/conclave", "./tls:/tls:ro"]
  node2:
    <<: *node
    environment: {<<: *settings, CONCLAVE_PEER_ADVERTISE: "node2:7400"}
    ports: ["5223:5222"]
    volumes: ["node2:/var/lib/conclave", "./tls:/tls:ro"]
  node3:
    <<: *node
    environment: {<<: *settings, CONCLAVE_PEER_ADVERTISE: "node3:7400"}
    ports: ["5224:5222"]
    volumes: ["node3:/var/lib/conclave", "./tls:/tls:ro"]

secrets:
  cluster-secret: {file: ./cluster-secret}

volumes:
  node1:
  node2:
  node3:
