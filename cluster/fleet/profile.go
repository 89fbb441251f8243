package fleet

import (
	"cmp"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// Profile returns the settings that decide what a replica accepts, and its client's options. It
// exists for locktest.NewFor.
//
// Experimental: it can change or be removed in a minor release.
func (c Config) Profile() (lasting.Fleet, lockapi.Options) {
	return lasting.Fleet{
		Leaves: c.DataDir == "" || c.LeaveOnClose, Ephemeral: c.Ephemeral, Alone: c.Alone,
		BootstrapWait: cmp.Or(c.BootstrapWait, c.leaseTTL()),
	}, c.Client
}
