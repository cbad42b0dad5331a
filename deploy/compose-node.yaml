# The nodes of compose.yaml, which sets `node` and `listen` for each. Commands on the host take this file too:
#   plogdb cluster status --config deploy/compose-node.yaml
cluster: local
node: n1
data: [/var/lib/plogdb]
listen: 0.0.0.0:7001
mode: standalone
peer: 0.0.0.0:7101
http: 0.0.0.0:7201
probes: 0.0.0.0:7301
protectedMode: false # compose.yaml publishes the ports only on the loopback of the host
# `client` is the address as programs on the host see it.
nodes:
  n1: { peer: n1:7101, client: 127.0.0.1:7001, zone: a }
  n2: { peer: n2:7101, client: 127.0.0.1:7002, zone: b }
  n3: { peer: n3:7101, client: 127.0.0.1:7003, zone: c }
storage: { size: 4GiB, cache: 256MiB }
