# Three nodes on three machines, or in the containers of compose.cluster.yaml. Use the same file everywhere, and keep it private.
instanceSecret: '<output of: openssl rand -base64 32>'
defaultLeader: node0
insiHome: /var/lib/insi

# Host names or addresses: clients connect to clientDomain, and the other nodes to raftAdvertise.
nodes:
  node0:
    publicBinding: :8080
    privateBinding: :8081
    raftBinding: :7000
    redisBinding: :6379
    clientDomain: node0
    raftAdvertise: node0:7000
  node1:
    publicBinding: :8080
    privateBinding: :8081
    raftBinding: :7000
    redisBinding: :6379
    clientDomain: node1
    raftAdvertise: node1:7000
  node2:
    publicBinding: :8080
    privateBinding: :8081
    raftBinding: :7000
    redisBinding: :6379
    clientDomain: node2
    raftAdvertise: node2:7000
