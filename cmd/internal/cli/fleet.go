package cli

import (
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
)

// AddFleetFlags adds the flags that secure a node or a client with a fleet's key.
func AddFleetFlags(flags *pflag.FlagSet, f *clientconfig.Fleet) {
	flags.StringVar(&f.KeyFile, "fleet-key-file", "",
		"use TLS without certificate files, from the shared key in `FILE` (or in LOCKD_FLEET_KEY)")
	flags.StringVar(&f.OtherKeyFile, "fleet-other-key-file", "",
		"during a rotation, also trust the key in `FILE` (or in LOCKD_FLEET_OTHER_KEY)")
	flags.StringVar(&f.Name, "fleet-name", "", "the fleet's `NAME`, which separates fleets that have the same key")
}
