package backend

import (
	"fmt"
	"strings"
)

// Capabilities lists the guarantees of a backend. In lockapi.Options.Require, it lists those
// without which an application must not start.
type Capabilities struct {
	Backend    string // the URL scheme that opens it
	Fair       bool   // waiters are served in FIFO order
	Fencing    bool   // tokens always increase
	Shared     bool   // readers can share a lock: RWMutex
	Semaphores bool   // locks can have permits: Semaphore
	Atomic     bool   // several locks can be acquired atomically: All
	// Expiry: a client that stops renewing loses its locks after its TTL. Without it, locks last as
	// long as the client's process, even while that is paused.
	Expiry bool
	// MinHold: a lock can stay unavailable after its holder has released it or died.
	MinHold bool
	// Deadlocks: an acquire that would complete a cycle fails immediately with ErrDeadlock.
	Deadlocks bool
	// Conversions: Grant.Upgrade and Grant.Downgrade are supported.
	Conversions bool
	// Choice: Client.Some is supported.
	Choice bool
	// Resizing: a semaphore's users can state different limits at the same time.
	Resizing bool
	// Prefixes: Client.Prefix is supported.
	Prefixes bool
	// Values: Grant.Store and Client.Load are supported.
	Values bool
	// Jobs: Mutex.WithJob and Client.Jobs are supported.
	Jobs bool
	// Recalls: Grant.Wanted is supported.
	Recalls bool
	// Caching: Mutex.WithCache is supported.
	Caching bool
	// Events: Client.Watch is supported.
	Events bool
	// Survives is the worst failure that grants survive.
	Survives Survival
	// Caveat, if set, is a reason why this particular service might provide weaker mutual exclusion
	// than its users expect. lockapi.New logs it. It is ignored in Options.Require.
	Caveat string
}

// A Survival is a class of failures that grants survive. Each value includes the lower ones.
type Survival uint8

const (
	_ Survival = iota
	// SurvivesClient: grants live in one process's memory. They survive their client until their
	// TTL, and end with that process.
	SurvivesClient
	// SurvivesProcess: the processes of one host share the locks. Grants survive the exit of any of
	// them, and end with the host.
	SurvivesProcess
	// SurvivesMinority: grants survive the failure of any minority of the service's nodes.
	SurvivesMinority
)

// String describes the failure.
func (s Survival) String() string {
	switch s {
	case SurvivesClient:
		return "the end of a client"
	case SurvivesProcess:
		return "the end of a process"
	case SurvivesMinority:
		return "the failure of a minority of the nodes"
	}
	return fmt.Sprintf("Survival(%d)", uint8(s))
}

// Check returns an ErrUnsupported that lists every required capability that c lacks, or nil.
func (c Capabilities) Check(required Capabilities) error {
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
		{"prefix locks", required.Prefixes, c.Prefixes},
		{"lock values", required.Values, c.Values},
		{"jobs", required.Jobs, c.Jobs},
		{"recalls", required.Recalls, c.Recalls},
		{"cached locks", required.Caching, c.Caching},
		{"watches", required.Events, c.Events},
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
