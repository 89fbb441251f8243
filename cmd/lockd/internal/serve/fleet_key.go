package serve

import (
	"bytes"
	"slices"

	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// readFleetKeys sets fleetKeys.
func (f *serveFlags) readFleetKeys() (err error) {
	if f.tls.Given() {
		return cli.Usagef("use either a fleet key or --tls-ca, --tls-cert and --tls-key, not both " +
			"(also check LOCKD_FLEET_KEY and LOCKD_FLEET_NAME)")
	}
	warnReadable(f.fleet.KeyFile, f.config.Logger)
	warnReadable(f.fleet.OtherKeyFile, f.config.Logger)
	if f.fleetKeys, err = f.fleet.Load(); err != nil {
		return cli.Usagef("%w", err)
	}
	return nil
}

// secured returns c with the node's configuration, and what protects its port.
func (f *serveFlags) secured(c server.Config) server.Config {
	c.Node = f.config
	c.Key = f.fleetKeys.Key
	c.OtherKeys = f.fleetKeys.OtherKeys
	c.Name = f.fleetKeys.Name
	c.Insecure = f.insecure && !f.hasTLS()
	return c
}

// trusts reports whether a node of fleet f accepts the certificates of fleet other.
func trusts(f, other certs.Fleet) bool {
	issues := func(key []byte) bool { return bytes.Equal(key, other.Key) }
	return f.Name == other.Name && (issues(f.Key) || slices.ContainsFunc(f.OtherKeys, issues))
}
