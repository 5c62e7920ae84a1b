# yaml-language-server: $schema=docs/cluster.schema.json
#
# A single node on this machine, for trying out Insi:
#
#     npm start        (or: insid --host --config cluster.yaml)
#
# docs/reference/CONFIG.md describes all options. `insid --new-cfg my.yaml` creates a file for three nodes with a new secret.

# Everything that protects the server is derived from this secret, including the root key. With `generated`, the first start creates
# one in insiHome. To allow connections from other machines, replace it with the output of: openssl rand -base64 32
instanceSecret: generated

# The node that bootstraps the cluster on its first start.
defaultLeader: node0

# Data directory. Each node has its own subdirectory.
insiHome: data/insi

nodes:
  node0:
    # For tenants: values, cache and events.
    publicBinding: 127.0.0.1:8080
    # For administration, health checks (/livez, /readyz) and metrics (/metrics).
    privateBinding: 127.0.0.1:8081
    # For the other nodes of the cluster.
    raftBinding: 127.0.0.1:7000
    # For Redis clients. If another program uses this port, the node prints a warning and starts without it.
    redisBinding: 127.0.0.1:6379

# Some common options with their default values:
#
# logging:
#   level: info               # on a terminal: warn
# permittedIPs: []            # addresses and networks that may connect; empty means everyone
# cache:
#   standard-ttl: 0s          # default TTL for cache entries; 0 means no expiration
# entityDefaults:             # limits for new tenants
#   disk: 1GiB
#   memory: 250MiB
