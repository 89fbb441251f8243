package cluster

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/fsm/api"
)

// votersMax is the largest practical number, since every write waits for a quorum.
const votersMax = 7

func (c *Config) invalidForFleet() (wrong []FieldError) {
	refuse := func(bad bool, field string, value any, format string, args ...any) {
		if bad {
			wrong = append(wrong, FieldError{field, fmt.Sprint(value), fmt.Sprintf(format, args...)})
		}
	}
	refuse(c.Voters != 0 && (c.Voters%2 != 1 || c.Voters > votersMax), "Voters", c.Voters, "must be 1, 3, 5 or 7")
	refuse(c.StandbysMax < 0, "StandbysMax", c.StandbysMax, "negative")
	refuse(c.BootstrapWait < 0 || c.BootstrapWait > time.Duration(api.TTLMax), "BootstrapWait", c.BootstrapWait,
		"must be between 0 and %v", time.Duration(api.TTLMax))
	refuse(!api.ValidText(c.Zone, autopilot.ZoneSizeMax), "Zone", "", "must be at most %d bytes of UTF-8",
		autopilot.ZoneSizeMax)
	// Otherwise one missing variable would leave every node alone, each granting every lock.
	refuse(c.Voters > 0 && c.isAlone() && !c.BootstrapAlone, "Join", "",
		"required with Voters, to list every running node (or set Discover; or BootstrapAlone, if there is no other)")
	refuse(c.Voters > 0 && c.isAlone() && c.BootstrapExpect > 1, "BootstrapExpect", c.BootstrapExpect,
		"more than this node, which has no way to find others")
	return wrong
}

// minReplicas returns how many nodes must form a cluster together, and whether that is the default.
// A node that finds only itself might have the wrong discovery, as might each of the others.
func (c *Config) minReplicas() (n int, isDefault bool) {
	//fault:lone-replica-forms true
	if c.BootstrapExpect > 0 || c.isAlone() {
		return max(1, c.BootstrapExpect), false
	}
	return 2, true
}

func (c *Config) isAlone() bool { return len(c.Join) == 0 && c.Discover == nil }
