package backend

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/lockapi/capability"
)

// CheckCapabilities returns an ErrUnsupported that lists every required capability that c lacks, or
// nil.
func CheckCapabilities(c, required capability.Set) error {
	var lacks []string
	for _, feature := range []struct {
		name           string
		required, here bool
	}{
		{"fair queues", required.Fair, c.Fair},
		{"fencing tokens", required.Fencing, c.Fencing},
		{"shared locks", required.Shared, c.Shared},
		{"semaphores", required.Semaphores, c.Semaphores},
		{"atomic acquires of several names", required.Atomic, c.Atomic},
		{"lease expiry", required.Expiry, c.Expiry},
		{"min holds", required.MinHold, c.MinHold},
		{"deadlock detection", required.Deadlocks, c.Deadlocks},
		{"upgrades and downgrades", required.Conversions, c.Conversions},
		{"acquires of only some of several locks", required.Choice, c.Choice},
		{"resizable semaphores", required.Resizing, c.Resizing},
		{"lock values", required.Values, c.Values},
		{"jobs", required.Jobs, c.Jobs},
		{"recalls", required.Recalls, c.Recalls},
		{"detached locks", required.Detach, c.Detach},
		{"watches", required.Events, c.Events},
		{"detection of copied processes", required.Copies, c.Copies},
		{"tokens that increase " + required.Tokens.String(), required.Tokens > c.Tokens, false},
		{"grants that survive " + required.Survives.String(), required.Survives > c.Survives, false},
	} {
		if feature.required && !feature.here {
			lacks = append(lacks, feature.name)
		}
	}
	if required.Backend != "" && required.Backend != c.Backend {
		lacks = append(lacks, fmt.Sprintf("being %q", required.Backend))
	}
	if lacks == nil {
		return nil
	}
	return fmt.Errorf("%w: the backend %q lacks what Options.Require requires: %s",
		ErrUnsupported, c.Backend, strings.Join(lacks, ", "))
}
