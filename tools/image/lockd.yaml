# The settings of a node in a container, unless the environment (LOCKD_NODE_ID=n1) or the command line has others.
# Mount a file of your own over this one, or a directory with certificates, too, over /etc/lockd.

# Within the volume, since a node's directory must be its own: an engine may have made the volume for root.
data-dir: /data/node
listen: 0.0.0.0:7600
