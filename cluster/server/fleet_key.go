package server

import (
	"net/netip"

	"github.com/lockd-io/lockd/lockapi/certs"
)

// fleetClusterKey is the cluster key of nodes that have only a fleet's key. It is not a secret:
// their ports admit a node only after mutual TLS has proved that it has a trusted key. A cluster
// key that was derived from the fleet's key would split the cluster in the middle of a rotation,
// because the node handshake knows only one key.
const fleetClusterKey = "lockd: authenticated by the fleet's certificates"

func (c *Config) keys() certs.Fleet {
	return certs.Fleet{Name: c.Name, Key: c.Key, OtherKeys: c.OtherKeys}
}

// useKey secures Node with Key, if there is one.
func (c *Config) useKey() (err error) {
	if len(c.Key) == 0 {
		return nil
	}
	if len(c.Node.ClusterKey) == 0 {
		c.Node.ClusterKey = []byte(fleetClusterKey)
	}
	if err := c.Node.Validate(); err != nil { // a certificate needs a valid ID
		return err
	}
	var translated []netip.Addr
	if advertised, err := netip.ParseAddrPort(c.Node.Advertise); err == nil {
		translated = append(translated, advertised.Addr())
	}
	if c.Node.Credentials, err = c.keys().Node(c.Node.ID, translated...); err != nil {
		return fieldError("ID", err)
	}
	return nil
}
