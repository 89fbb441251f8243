package fsm

import (
	"cmp"
	"flag"
	"math"
	"os"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestProperties applies random histories of the features that the reference model knows. Besides
// what history.check checks, the model must predict every outcome, and have the same holders and
// waiters.
func TestProperties(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { compareWithModel(t, New, modeledFeatures) })
}

// A harness is a history with the reference model.
type harness struct {
	*history
	model *model
}

func compareWithModel(t *rapid.T, newState func() *State, features feature) {
	h := &harness{history: newHistory(t, func(n int) int { return pick(t, "", n) }, newState, 0, features)}
	h.model = newModel(h.s.externalStore)
	h.checks = append(h.checks, h.compare)
	h.run(1 + pick(t, "entries", 80))
}

func (h *harness) compare(e *Entry, out []api.Outcome) {
	h.compareOutcomes(out, h.model.apply(h.term, e))
	if got, want := locksOf(h.s.View()), h.model.locks(); got != want {
		h.fail("locks of the machine:\n%sof the model:\n%s", got, want)
	}
	h.checkQueries(h.senders[int(h.s.applied)%len(h.senders)])
}

// compareOutcomes compares an entry's outcomes with the model's.
func (h *harness) compareOutcomes(out, predicted []api.Outcome) {
	same := len(out) == len(predicted)
	for i := range out {
		same = same && withoutTime(out[i]) == predicted[i]
		h.checkTime(i, &out[i])
	}
	if !same {
		h.fail("outcomes of the machine:\n%sof the model:\n%s", listed(out), listed(predicted))
	}
}

// checkTime checks the fields that the model does not predict: an outcome has the index and
// time of the entry that first produced it, so never later ones than the current entry's.
func (h *harness) checkTime(i int, o *api.Outcome) {
	r := &o.Result
	if r.Index > h.s.applied || r.At > h.model.now || r.Index == h.s.applied && r.At != h.model.now {
		h.t.Fatalf("outcome %+v: want index %d and time %d, or a lower index and no later time", o, h.s.applied, h.model.now)
	}
	if r.Index == h.s.applied && r.Order > uint32(i)+1 {
		h.t.Fatalf("outcome %+v: order is %d, want at most its position, %d", o, r.Order, i+1)
	}
}

// checkQueries compares the state's query methods with the model.
func (h *harness) checkQueries(s *sender) {
	all, ok := h.s.Undelivered(s.session, EventsResentMax)
	ss := h.model.sessions[s.session]
	if ok != (ss != nil) {
		h.t.Fatalf("session %d: Undelivered finds it: %t, want %t", s.session, ok, ss != nil)
	}
	if got, want := h.s.Ended(s.session), ss == nil; s.session != 0 && got != want {
		h.t.Fatalf("session %d: Ended is %t, want %t", s.session, got, want)
	}
	if ss == nil {
		return
	}
	if len(all) != len(ss.events) {
		h.t.Fatalf("session %d has %d undelivered events, want %d", s.session, len(all), len(ss.events))
	}
	for i, want := range ss.events {
		if got := withoutTime(all[i]); got != want {
			h.t.Fatalf("session %d: undelivered event %d is %+v, want %+v", s.session, i, got, want)
		}
	}
	if got := h.s.TTL(s.session); got != ss.ttl {
		h.t.Fatalf("session %d: TTL is %d, want %d", s.session, got, ss.ttl)
	}
	if got, want := sessionOf(h.s, ss.id), h.model.session(ss); got != want {
		h.t.Fatalf("session %d of the machine:\n%sof the model:\n%s", ss.id, got, want)
	}
	for back := range min(s.seq+1, 3) {
		h.checkLookup(ss, s.seq+1-back)
	}
	for _, c := range s.sent {
		h.checkLookup(ss, max(1, c.Seq))
	}
}

func (h *harness) checkLookup(ss *modelSession, seq api.Seq) {
	k := api.Key{Class: api.ClassSeq, Session: ss.id, Seq: seq}
	want, status := NotFound, api.Status(0)
	event := ss.waitEvent(seq)
	answer, answered := ss.answer(seq)
	switch {
	case ss.fenced:
		want, status = Completed, api.StatusSessionGone
	case answered:
		want, status = Completed, answer.result.Status
	case h.model.waiter(ss.id, seq) != nil:
		want, status = Parked, api.StatusQueued
	case event != nil:
		want, status = Completed, event.Result.Status
	}
	if o, found := h.s.Lookup(k); found != want || o.Result.Status != status {
		h.t.Fatalf("lookup of %+v: got %v %v, want %v %v", k, found, o.Result.Status, want, status)
	}
}

// pick chooses a number from 0 to n-1 with equal probability. (rapid's own generators prefer the
// ends of a range, which would end every session soon.) It shrinks to 0.
func pick(t *rapid.T, label string, n int) int { return twelveBits.Draw(t, label) * n >> 12 }

var twelveBits = rapid.Custom(func(t *rapid.T) (v int) {
	for range 12 {
		v *= 2
		if bit.Draw(t, "bit") {
			v++
		}
	}
	return v
})

var bit = rapid.Bool()

// rare is true once in n times. It shrinks to false.
func rare(t *rapid.T, label string, n int) bool { return pick(t, label, n) == n-1 }

// choose returns one of the values. It shrinks to the first.
func choose[T any](t *rapid.T, label string, all ...T) T { return all[pick(t, label, len(all))] }

// TestMain sets rapid's defaults: less time to shrink a failure (SHRINK, if only the verdict
// counts), and no file for it in the source tree, since the printed seed is enough.
func TestMain(m *testing.M) {
	standardSteps.commands = math.MaxInt32 // most tests are about something else: each entry runs all of its commands
	for name, value := range map[string]string{
		"rapid.shrinktime": cmp.Or(os.Getenv("SHRINK"), "10s"), "rapid.nofailfile": "true",
	} {
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	flag.Parse()
	os.Exit(runWithTraces(m))
}
