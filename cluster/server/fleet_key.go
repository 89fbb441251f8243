package server

import (
	"errors"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// fleetClusterKey is the cluster key of nodes that have only a fleet's key. It is not a secret:
// their ports admit a node only after mutual TLS has proved that it has a trusted key. A cluster
// key that was derived from the fleet's key would split the cluster in the middle of a rotation,
// because the node handshake knows only one key.
const fleetClusterKey = "lockd: authenticated by the fleet's certificates"

// UseFleetKey configures a node, whose ID must be set, to be secure with a fleet's key alone. It
// sets Credentials, which need not be closed.
//
// Unless the node already has a ClusterKey, UseFleetKey also sets a public one. The caller must not
// change these two fields afterwards. On error, the configuration is unchanged.
//
// Experimental: it can change or be removed in a minor release.
func UseFleetKey(node *cluster.Config, fleet certs.Fleet) error {
	if node.Credentials != nil {
		return fieldError("Credentials", errors.New("cannot be used with a fleet's key"))
	}
	own, err := fleet.Node(node.ID)
	if err != nil {
		return err
	}
	node.Credentials = own
	node.Wiring.Reissue = fleet.Node
	if len(node.ClusterKey) == 0 {
		node.ClusterKey = []byte(fleetClusterKey)
	}
	return nil
}
