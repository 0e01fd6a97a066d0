# Three nodes of Conclave on one machine, which form one cluster by themselves. In this directory:
#
#   docker compose up --wait
#   docker compose exec node1 conclave user add romeo
#
# The status page is at http://127.0.0.1:9222. The domain and your own certificate are set in .env.
# ../docs/guide/containers.md has the steps, and leads to the ports, upgrades and restores.
#
# One machine is one point of failure. For a service that survives the loss of a machine, run each node on its own.
name: conclave

x-container: &container
  # With the plain name, Compose could find an image of a version without `prepare`, and build nothing.
  image: ${CONCLAVE_IMAGE:-conclave:trial}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  # The service `prepare` pulls or builds the image.
  pull_policy: never
  depends_on:
    prepare: {condition: service_completed_successfully}
  restart: unless-stopped
  # The node hands over what it leads, and its clients.
  stop_grace_period: 60s
  # The image's check passes as soon as the process lives. `up --wait` must wait until the cluster serves.
  healthcheck:
    test: [CMD, /usr/bin/conclave, cluster, status]
    interval: 5s
    timeout: 15s
    # A node that has lost its volume replaces its old self after a minute.
    start_period: 3m

# Any setting of `conclave serve --help` can stand here, as CONCLAVE_ and its name in capitals.
x-settings: &settings
  CONCLAVE_DOMAIN: &domain ${DOMAIN:?set it in .env}
  CONCLAVE_PEER_LISTEN: "0.0.0.0:7400"
  CONCLAVE_SEEDS: node1:7401,node2:7401,node3:7401
  CONCLAVE_CLUSTER_SECRET_FILE: /setup/secret
  CONCLAVE_CERTIFICATE: /tls/fullchain.pem
  CONCLAVE_KEY: /tls/key.pem
  CONCLAVE_HTTP: "0.0.0.0:9222"
  CONCLAVE_WEBSOCKET: "0.0.0.0:5281"
  CONCLAVE_FILES_URL: https://${DOMAIN}:5281/files
  # New rooms stay when their last occupant leaves.
  CONCLAVE_ROOM_DEFAULTS: persistentroom=1
  # These are off unless .env sets them.
  CONCLAVE_S2S:
  CONCLAVE_COMPONENT_LISTEN:
  CONCLAVE_COMPONENTS_FILE:

x-mounts:
  - &setup "setup:/setup:ro"
  - &tls "${TLS_DIR:-setup}:/tls:ro"
  - &deploy ".:/deploy:ro"

services:
  # Makes the cluster secret and a self-signed certificate, once. It links to ./cluster-secret and ./tls instead, if they exist.
  prepare:
    <<: *container
    # A trial should not wait for the link-time optimisation of the profile `dist`.
    build: {context: .., dockerfile: deploy/Dockerfile, args: {PROFILE: release}}
    command: [prepare, /var/lib/conclave, --adopt, /deploy]
    environment: {CONCLAVE_DOMAIN: *domain}
    healthcheck: {disable: true}
    network_mode: none
    # At this path, a new volume belongs to the image's user.
    volumes: ["setup:/var/lib/conclave", *deploy]

  # The ports are for clients, WebSocket and files, federation, components, and the status page.
  node1:
    <<: *node
    environment: {<<: *settings, CONCLAVE_PEER_ADVERTISE: "node1:7400"}
    ports: ["5222:5222", "5281:5281", "5269:5269", "127.0.0.1:5347:5347", "127.0.0.1:9222:9222"]
    volumes: ["node1:/var/lib/conclave", *setup, *tls, *deploy]
  node2:
    <<: *node
    environment: {<<: *settings, CONCLAVE_PEER_ADVERTISE: "node2:7400"}
    # The host's 5223 and 5270 are STARTTLS, not direct TLS.
    ports: ["5223:5222", "5282:5281", "5270:5269", "127.0.0.1:5348:5347", "127.0.0.1:9223:9222"]
    volumes: ["node2:/var/lib/conclave", *setup, *tls, *deploy]
  node3:
    <<: *node
    environment: {<<: *settings, CONCLAVE_PEER_ADVERTISE: "node3:7400"}
    ports: ["5224:5222", "5283:5281", "5271:5269", "127.0.0.1:5349:5347", "127.0.0.1:9224:9222"]
    volumes: ["node3:/var/lib/conclave", *setup, *tls, *deploy]

volumes:
  setup:
  node1:
  node2:
  node3:
