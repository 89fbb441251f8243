package fsm

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// A slotWitness knows from commands and outcomes alone who is taking care of each slot.
type slotWitness struct {
	slots     map[api.Key]api.WallTime // of every tick
	waiting   map[api.Key]bool         // ticks in a queue
	running   map[api.GrantRef]api.Key // the ticks of granted runs
	starts    map[api.WallTime]int     // without abandoned grants
	detached  map[api.SessionID]bool
	succeeded api.WallTime
}

// isInGoodHands reports whether a slot has succeeded, or a connected client runs it or waits to.
func (w *slotWitness) isInGoodHands(s *State, slot api.WallTime) bool {
	for ref, tick := range w.running {
		if w.slots[tick] >= slot && !w.detached[ref.Session] && s.grant(ref.Session, ref.Grant) != nil {
			return true
		}
	}
	for tick := range w.waiting {
		if w.slots[tick] == slot && !w.detached[tick.Session] && s.session(tick.Session) != nil {
			return true
		}
	}
	return slot <= w.succeeded
}

// command notes what a command will do before its outcomes are known.
func (w *slotWitness) command(s *State, c *api.Command) {
	switch c.Op {
	case api.OpAcquire:
		if t := c.Job.Tick; t != nil {
			w.slots[c.Key()] = t.Slot.At
		}
	case api.OpAttach:
		w.detached[c.Session] = false
	case api.OpDisconnect:
		w.detached[c.For] = true
	case api.OpRelease:
		if tick, is := w.running[api.GrantRef{Session: c.Session, Grant: c.Grant}]; is && c.Job.End.Result == api.RunOK {
			w.succeeded = max(w.succeeded, w.slots[tick])
		}
	case api.OpAbandon:
		target := (&api.Command{Op: api.OpAcquire, Session: c.Session, Seq: c.Target}).Key()
		delete(w.waiting, target)
		for ref, tick := range w.running {
			if tick == target && s.grant(ref.Session, ref.Grant) != nil {
				w.starts[w.slots[tick]]--
			}
		}
	default:
	}
}

// TestTicksSucceedOnlyInGoodHands lets hosts tick, fail, give up and lose their connections at
// random. No tick may be told that there is nothing to do unless that is so, and no slot may start
// more often than its ticks allow.
//
//fault:dead-run-claims-slot
//fault:job-exceeds-attempts
func TestTicksSucceedOnlyInGoodHands(t *testing.T) {
	t.Parallel()
	const every, attempts = 80 * api.Second, 2
	rapid.Check(t, func(t *rapid.T) {
		s, seqs := New(), map[api.SessionID]api.Seq{}
		w := &slotWitness{
			slots: map[api.Key]api.WallTime{}, waiting: map[api.Key]bool{}, running: map[api.GrantRef]api.Key{},
			starts: map[api.WallTime]int{}, detached: map[api.SessionID]bool{},
		}
		apply := func(now api.Instant, commands ...api.Command) {
			for _, o := range s.Apply(s.applied+1, 0, &Entry{Now: now, Commands: commands}) {
				w.outcome(t, s, &o, attempts)
			}
		}
		for range 1 + pick(t, "entries", 120) {
			apply(s.now.Add(api.Duration(pick(t, "seconds", 6)) * api.Second))
			c := randomConnectionCommand(t, s)
			if c.Op == 0 {
				c = randomJobCommand(t, s, seqs, every)
			}
			if c.Op == api.OpAcquire && c.Job.Tick != nil {
				c.Job.Tick.Attempts = attempts
			}
			c.Clock = api.WallTime(s.now)
			w.command(s, &c)
			apply(s.now, c)
		}
		if err := s.Check(); err != nil || !bytes.Equal(snapshot(t, s), snapshot(t, restored(t, s))) {
			t.Fatalf("the restored state differs, or: %v", err)
		}
	})
}

func (w *slotWitness) outcome(t *rapid.T, s *State, o *api.Outcome, attempts int) {
	r := &o.Result
	slot, isTick := w.slots[o.Key]
	switch {
	case !isTick || o.Kind != api.OutcomeResponse && o.Kind != api.OutcomeGranted:
	case o.Kind == api.OutcomeGranted && !w.waiting[o.Key]: // an attach has resent it
	case r.Status == api.StatusQueued:
		w.waiting[o.Key] = true
	case r.Status == api.StatusOK:
		delete(w.waiting, o.Key)
		w.running[api.GrantRef{Session: o.Key.Session, Grant: r.Grant}] = o.Key
		w.starts[slot]++
		if w.starts[slot] > attempts {
			t.Fatalf("slot %d has started %d times, want at most %d", slot, w.starts[slot], attempts)
		}
	default:
		delete(w.waiting, o.Key)
		// An event can precede a later change in its entry, so only responses are compared.
		if r.Status == api.StatusNotDue && o.Kind == api.OutcomeResponse && !w.isInGoodHands(s, slot) {
			t.Fatalf("a tick for slot %d is not due, although nothing takes care of it", slot)
		}
	}
}

// randomConnectionCommand attaches or disconnects a session, or returns the zero command.
func randomConnectionCommand(t *rapid.T, s *State) api.Command {
	ss := s.session(s.lastSession - api.SessionID(pick(t, "connection", 8)))
	nonce := api.Nonce{Hi: 1, Lo: uint64(s.applied + 1)}
	switch {
	case ss == nil || ss.id == api.ReservedSession:
		return api.Command{}
	case ss.attachment == 0:
		return api.Command{Op: api.OpAttach, Nonce: nonce, Session: ss.id, Seq: api.Seq(s.applied + 1)}
	}
	return api.Command{Op: api.OpDisconnect, Nonce: nonce, For: ss.id, Proof: ss.attachment}
}
