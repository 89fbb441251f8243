package backend

import (
	"fmt"
	"strings"
)

// Capabilities are the guarantees of a backend: what code that uses it may rely on. In
// Options.Require, they are the guarantees without which an application must not start.
type Capabilities struct {
	Backend    string // the scheme that opens it
	Fair       bool   // waits are granted first come, first served
	Fencing    bool   // tokens always increase
	Shared     bool   // readers can share a lock: RWMutex.RAcquire, Shared
	Semaphores bool   // names can have permits: Semaphore, Permits
	Atomic     bool   // several names are acquired together or not at all: All
	// Expiry: a client that no longer renews loses its locks after its TTL. Without it, they
	// last as long as the client's process, also while that is stopped.
	Expiry bool
	// MinHold: names can stay held for a time after their holder has released them, or died.
	MinHold bool
	// Deadlocks: an acquire that would wait for ever because of what its own owner holds gets ErrDeadlock at once.
	Deadlocks bool
	// Conversions: readers can become writers, and the reverse: Grant.Upgrade, Grant.Downgrade.
	Conversions bool
	// Choice: an acquire can need only some of its names: Client.Some.
	Choice bool
	// Resizing: the users of a semaphore can ask for different limits at the same time: see Semaphore.
	Resizing bool
	// Values: the holder of a lock can store a value with it, which outlives the hold: Grant.Store.
	Values bool
	// Events: Client.Watch tells what happens to locks.
	Events bool
	// Survives is the worst failure that grants survive.
	Survives Survival
	// Caveat is a reason why this very service may exclude fewer than its users expect; "" if none is known. New logs
	// it. It has no effect in Options.Require.
	Caveat string
}

// A Survival is a failure that grants survive. A greater one includes those before it.
type Survival uint8

const (
	_ Survival = iota
	// SurvivesClient: grants are in the memory of one process. They survive the end of the
	// client that has acquired them, until their TTL, and end with the process.
	SurvivesClient
	// SurvivesProcess: the processes of one host share the locks. Grants survive the end of
	// any of these processes, and end with the host.
	SurvivesProcess
	// SurvivesMinority: grants survive the failure of any minority of the service's nodes.
	SurvivesMinority
)

// String names the failure.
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

// Check returns ErrUnsupported if c lacks anything that is required, with all that it lacks.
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
		{"locks that end with the TTL of a client that no longer renews", required.Expiry, c.Expiry},
		{"locks with a minimal hold", required.MinHold, c.MinHold},
		{"a detection of deadlocks", required.Deadlocks, c.Deadlocks},
		{"readers that become writers", required.Conversions, c.Conversions},
		{"acquires that need only some of their names", required.Choice, c.Choice},
		{"semaphores whose limit can change", required.Resizing, c.Resizing},
		{"values of locks", required.Values, c.Values},
		{"a watch of what happens", required.Events, c.Events},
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
	return fmt.Errorf("%w: the backend %q lacks what Options.Require requires: %s", ErrUnsupported, c.Backend, strings.Join(lacks, ", "))
}
