package schedule

import "github.com/lockd-io/lockd/fsm/api"

// A job's attempts are counted in its history. A backend that might have lost an earlier history
// cannot tell how many a slot has used, if that slot began before the loss.
//
// The backend closes such a slot's window, instead of refusing the tick itself. The state machine
// then still recognizes a retry, a slot that has succeeded since and a forced run, registers the
// job, and records the refusal.
//
// # Safety
//
// Invariant: a slot's work starts at most Tick.Attempts times, unless it is forced.
//
// Assumptions:
//
//   - A tick after its slot's window starts nothing. Enforced by fsm/internal/jobs/tick.go.
//   - The clocks are about right. Left to the user: "keep your clocks synchronized" in
//     docs/reference/jobs.md.

// CauseLost is the TickResult.Cause of a TickExhausted whose attempts are unknown.
const CauseLost = "it began before the last start of the fleet or the host, which keeps no history, " +
	"so it might have used its attempts"

// LimitsAttempts reports whether c is a tick that CloseLost might change.
func LimitsAttempts(c *api.Command) bool {
	return c.Op == api.OpAcquire && c.Job != nil && c.Job.Tick != nil && c.Job.Tick.Attempts > 0 && !c.Job.Tick.Force
}

// CloseLost closes the window of an admitted tick with a limit on attempts, if its slot could start
// before the history was lost. It then returns a function that explains the tick's result, and
// otherwise nil.
func CloseLost(c *api.Command, lost api.WallTime) (explain func(api.Result) api.Result) {
	if !LimitsAttempts(c) {
		return nil
	}
	tick := c.Job.Tick // Admit's copy
	slot, catchUp := tick.Slot, tick.CatchUp
	earliest := slot.At - api.WallTime(api.TickLead(api.Duration(slot.Next-slot.At)))
	//fault:lost-slot-runs-again true
	if earliest >= lost || tick.At >= slot.Deadline {
		return nil
	}
	tick.Slot.Deadline = min(slot.At, tick.At)
	return func(r api.Result) api.Result {
		t, _ := r.Tick()
		switch {
		case t.Verdict == api.TickClosed, t.Verdict == api.TickPredates && !catchUp:
			t.Verdict, t.Cause = api.TickExhausted, CauseLost
			r.Status = t.Verdict.Status()
		case t.Slot != tick.Slot: // no tick's result, or that of an earlier attempt
			return r
		}
		t.Slot = slot
		r.SetTick(t)
		return r
	}
}
