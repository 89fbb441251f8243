# Default settings for a node in a container. The environment (LOCKD_NODE_ID=n1) and the command
# line override them. Mount your own file over this one, or a directory that also holds certificates
# over /etc/lockd.

# A subdirectory, because the node must own it and an engine might create the volume as root.
data-dir: /data/node
listen: 0.0.0.0:7600
