// Package capability describes what a backend guarantees. An application lists what it relies on in
// lockapi.Options.Require, so that it cannot start with a backend that lacks it.
package capability

import (
	"fmt"
)

// A Set lists the guarantees of a backend. In lockapi.Options.Require, it lists those without which
// an application must not start.
type Set struct {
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
	// Choice: All.WithNeed is supported.
	Choice bool
	// Resizing: a semaphore's users can state different limits at the same time.
	Resizing bool
	// Values: Grant.Store and Client.Load are supported.
	Values bool
	// Jobs: Client.Job and Client.ListJobs are supported.
	Jobs bool
	// Recalls: Grant.Wanted is supported.
	Recalls bool
	// Detach: Grant.Detach and Client.Resume are supported, from feature level 2 on.
	Detach bool
	// Events: Client.Watch is supported.
	Events bool
	// Copies: two copies of a process, such as those restored from one snapshot of a virtual
	// machine, can both reach the service, and it never gives one the other's grant.
	//
	// Experimental: it can change or be removed in a minor release.
	Copies bool
	// Tokens says which other tokens a fencing token exceeds.
	Tokens TokenOrder
	// Survives is the worst failure that grants survive.
	Survives Survival
	// Caveat, if set, is a reason why this particular service might provide weaker mutual exclusion
	// than its users expect, such as lost state. lockapi.New logs it, even without a Logger. It is
	// ignored in Options.Require.
	Caveat string
}

// A TokenOrder is a guarantee about fencing tokens. Each value includes the lower ones.
type TokenOrder uint8

const (
	_ TokenOrder = iota
	// TokensPerName: a token exceeds those of the earlier holds of its name.
	TokensPerName
	// TokensAcrossNames: it also exceeds all tokens that were returned before it was requested.
	TokensAcrossNames
	// TokensInSequence: each grant draws all its tokens from one sequence, in one step.
	TokensInSequence
)

// String describes the order.
func (o TokenOrder) String() string {
	switch o {
	case TokensPerName:
		return "per name"
	case TokensAcrossNames:
		return "across names"
	case TokensInSequence:
		return "in one sequence"
	}
	return fmt.Sprintf("TokenOrder(%d)", uint8(o))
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
