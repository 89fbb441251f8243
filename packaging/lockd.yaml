# /etc/lockd/lockd.yaml: the flags of `lockd serve`, without their dashes. Each can also be set in
# the environment (LOCKD_NODE_ID) or on the command line, which takes precedence.

# This node's permanent ID. It must be unique within the cluster.
node-id: n1
# Private to this node. A different path needs ReadWritePaths= in the unit.
data-dir: /var/lib/lockd

# The address at which peers reach this node.
listen: 10.0.0.1:7600

# The nodes that bootstrap the cluster. Use the same list and count on each of them.
join: [10.0.0.1:7600, 10.0.0.2:7600, 10.0.0.3:7600]
bootstrap-expect: 3

# The cluster's shared secret. Create it once, copy it to every node, and make it readable only by
# the lockd user:
#   (umask 077; openssl rand -base64 32 > /etc/lockd/key)
cluster-key-file: /etc/lockd/key

# TLS for nodes and clients, with files from `lockd cert node` that the lockd user can read. On a
# trusted network, `insecure: true` disables TLS.
tls-ca: /etc/lockd/ca.pem
tls-cert: /etc/lockd/cert.pem
tls-key: /etc/lockd/key.pem

# The access policy, identical on all nodes. Without one, any client with a certificate has full
# access.
# policy: /etc/lockd/policy.yaml

# Where denied requests and operator actions are recorded, instead of in the node's log. The unit
# creates /var/log/lockd; any other directory needs ReadWritePaths=.
# audit-log: /var/log/lockd/audit.log
