# Three nodes on one computer, for development, also on macOS and Windows. They have no passwords.
#   docker compose --file deploy/compose.yaml up --build --wait
# That works in a checkout after `npm ci`, and in the folder of the installed package. Clients use 127.0.0.1:7001 to 7003,
# Sentinel clients ask 7151 to 7153, and http://127.0.0.1:7201/ is the console.
# `down` stops the nodes, and `down --volumes` also deletes their data.
name: plogdb

x-node: &node
  build: { context: .., dockerfile: deploy/compose.Containerfile }
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:7301/readyz?settled"]
    interval: 2s
    start_period: 1h # ends with the first success; docs/operate/disks.md#large-disks has the time of a start

services:
  n1:
    <<: *node
    environment: { PLOGDB_NODE: n1, PLOGDB_LISTEN: "0.0.0.0:7001" }
    command: [server, --config, n1.yaml]
    ports: ["127.0.0.1:7001:7001", "127.0.0.1:7151:7151", "127.0.0.1:7201:7201"]
    volumes: ["n1:/var/lib/plogdb"]
  n2:
    <<: *node
    environment: { PLOGDB_NODE: n2, PLOGDB_LISTEN: "0.0.0.0:7002" }
    command: [server, --config, n2.yaml]
    ports: ["127.0.0.1:7002:7002", "127.0.0.1:7152:7152", "127.0.0.1:7202:7201"]
    volumes: ["n2:/var/lib/plogdb"]
  n3:
    <<: *node
    environment: { PLOGDB_NODE: n3, PLOGDB_LISTEN: "0.0.0.0:7003" }
    command: [server, --config, n3.yaml]
    ports: ["127.0.0.1:7003:7003", "127.0.0.1:7153:7153", "127.0.0.1:7203:7201"]
    volumes: ["n3:/var/lib/plogdb"]

# Folders that the host shares with its containers may lack O_DIRECT and locks.
volumes: { n1: {}, n2: {}, n3: {} }
