# Three nodes on one host, for evaluation and development. Load the image with `docker load`, then:
#
#   docker compose up --wait
#   docker compose exec n1 lockd hold demo --for 1h
#
# Services in this Compose project use n1:7600,n2:7600,n3:7600. The nodes are reachable only from
# this host, so they run without TLS. In production, give each node its own host and a certificate:
# see https://github.com/lockd-io/lockd/blob/main/docs/operate/install.md#containers
name: lockd

x-node: &node
  image: &image localhost/lockd:${LOCKD_VERSION:-0.3.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped # not on-failure: a node exits with 0 when its host reboots
  depends_on: {key: {condition: service_completed_successfully}}
  healthcheck: {test: [CMD, lockd, serve, --probe], interval: 5s, timeout: 6s, retries: 6}

x-settings: &settings
  LOCKD_JOIN: n1:7600,n2:7600,n3:7600
  LOCKD_BOOTSTRAP_EXPECT: "3"
  LOCKD_CLUSTER_KEY_FILE: /key/key
  LOCKD_INSECURE: "true"

services:
  n1:
    <<: *node
    environment: {<<: *settings, LOCKD_NODE_ID: n1, LOCKD_ADVERTISE: "n1:7600"}
    volumes: ["n1:/data", "key:/key:ro"]
  n2:
    <<: *node
    environment: {<<: *settings, LOCKD_NODE_ID: n2, LOCKD_ADVERTISE: "n2:7600"}
    volumes: ["n2:/data", "key:/key:ro"]
  n3:
    <<: *node
    environment: {<<: *settings, LOCKD_NODE_ID: n3, LOCKD_ADVERTISE: "n3:7600"}
    volumes: ["n3:/data", "key:/key:ro"]
  # Creates the nodes' shared secret unless it exists. Any random string will do.
  key:
    image: *image
    command: [auth-token, /data/key]
    volumes: ["key:/data"]

volumes: {n1: , n2: , n3: , key: }
