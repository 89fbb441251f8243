package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A fleet's last replica takes the state with it, and the next cluster knows of no hold. So the
// leader first winds the cluster down. Every session gets a loss event for each of its grants, but
// keeps the grant, so that its release shows when the work has stopped. Waiters keep their
// positions, and new acquires get no response: their clients send them again, to the next cluster.
//
// A takeover ends the wind-down, because a replica has then arrived in time, or the last one has
// restarted with its log. A cluster that finds its own successor winds down too, and takes over
// once its sessions have expired.
//
// # Safety
//
// Invariant: from OpWindDown until the next takeover, nothing is granted, no hold without a session
// is prolonged, and every grant of a session gets a loss event.
//
// Assumptions:
//
//   - Only the commands in [State.withholds] grant or prolong. Enforced by [State.execute],
//     which has no other; TestWindDownGrantsNothing checks that.
//   - No waiter is granted. Enforced by [State.handOver], which postpones all wakeups, and by
//     [State.Apply], which postpones the search for cycles.
//   - The leader repeats OpWindDown until no grant remains. Enforced by
//     cluster/fleet_autopilot.go.

// windDownGrantsMax is how many held names one OpWindDown visits, within a command's budget.
const windDownGrantsMax = 1000

// A windDown says how far the holders have been notified.
type windDown struct {
	begun bool
	// The grants up to this one have their events.
	session api.SessionID
	grant   api.GrantID
}

func codeWindDown(x *codec.Coder[[]byte], w *windDown) {
	x.Flag(&w.begun)
	x.Check(w.begun)
	codec.Number(x, &w.session)
	codec.Number(x, &w.grant)
}

// WindsDown reports whether an OpWindDown has stopped all granting.
func (s *State) WindsDown() bool { return s.winding.begun }

// windDown executes OpWindDown.
func (s *State) windDown() api.Result {
	w := &s.winding
	w.begun = true
	next := &grant{session: w.session, id: w.grant + 1}
	if w.session == api.ReservedSession {
		next.session++
	}
	result, visited := api.Result{Status: api.StatusOK}, 0
	ordered.AscendFrom(s.grants, next, func(g *grant) bool {
		visited++
		switch {
		case g.session == w.session && g.id == w.grant: // another name of the same grant
		case visited > windDownGrantsMax:
			result.MarkUnfinished()
			return false
		default:
			//fault:holders-are-not-told skip
			s.notifyOfLoss(g, api.StatusEnding)
			w.session, w.grant = g.session, g.id
		}
		return true
	})
	s.steps += changeSteps * visited
	return result
}

// withholds reports whether a command must have no effect and no response, because it could grant a
// lock, or prolong a hold whose holder gets no events.
func (s *State) withholds(c *api.Command) bool {
	//fault:wind-down-grants true
	if !s.winding.begun {
		return false
	}
	switch c.Op {
	case api.OpAcquire, api.OpDetach, api.OpKeyspace:
		return true
	case api.OpExtend:
		return c.Behalf == api.BehalfNobody
	case api.OpWrite:
		return slices.ContainsFunc(c.Writes, func(w api.Write) bool {
			return w.Kind == api.WritePut || w.Kind == api.WriteEnd
		})
	default:
		return false
	}
}

// Holding returns how many held names a cluster should wait for before it ends. It omits the rest
// of a minimum hold, and the long holds without a session, which [View.Stores] reports, unless they
// last at most kept.
func (v *View) Holding(kept api.Duration) int {
	n := v.grants.Len()
	for g := range v.grants.Ascend {
		if g.session != api.ReservedSession {
			break // ReservedSession sorts first
		}
		if (g.kind == holderNobody || g.isLongHold()) && g.outlasts(kept) {
			n--
		}
	}
	return n
}
