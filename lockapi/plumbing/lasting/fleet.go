package lasting

import (
	"math"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// A Fleet has the settings that decide what a fleet's replica accepts. A node and package locktest
// both go by it.
type Fleet struct {
	// Leaves means that the cluster ends when all replicas have closed.
	Leaves bool
	// Ephemeral accepts that loss.
	Ephemeral bool
	// Alone means that there is no other replica.
	Alone bool
	// BootstrapWait is how long the next cluster grants nothing. 0 is the default.
	BootstrapWait time.Duration
}

const fleetAdvice = "this fleet loses its state when all its replicas stop: give them a DataDir (--data-dir) " +
	"without LeaveOnClose, or accept the loss with Ephemeral (--ephemeral)"

// Forgets implements backend.Forgetter.
func (f Fleet) Forgets() string {
	if !f.Leaves || f.Ephemeral {
		return ""
	}
	return fleetAdvice
}

// Place describes what the replica accepts of a kind. A test that shortens BootstrapWait can still
// use the default TTL.
func (f Fleet) Place(of Kind) Place {
	switch {
	case f.Forgets() == "":
		return Place{Keeps: math.MaxInt64}
	case f.Alone && of != TTL: // on a new directory, it skips the wait
		return Place{Keeps: api.Duration(backend.DefaultTTL), Bound: "that a restart takes", Advice: fleetAdvice}
	}
	return Place{
		Keeps: api.Duration(max(f.BootstrapWait, backend.DefaultTTL)), Advice: fleetAdvice,
		Bound: "for which a new cluster waits (BootstrapWait, --bootstrap-wait)",
	}
}

// Refusal returns why the replica must refuse a claim, with the remedy, or "" if it can accept it.
func (f Fleet) Refusal(c Claim) string { return f.Place(c.Kind).Refusal(c) }

// Limit returns a cluster's capabilities as this replica has them. One that is alone shares its
// locks with no other, so they survive only the end of a client, and a copy of its process has
// locks of its own.
func (f Fleet) Limit(has capability.Set) capability.Set {
	has.Survives, has.Copies = capability.SurvivesMinority, true
	if f.Alone {
		has.Survives, has.Copies = capability.SurvivesClient, false
	}
	return has
}
