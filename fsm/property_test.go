package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/testsize"
)

// TestProperties applies random entries to the state machine. After each entry it checks that
// the invariants hold; that the reference model predicted every outcome, and has the same
// holders and waiters; that tokens increase; that a replica, which is sometimes restored from
// its own snapshot, has the same outcomes and the same snapshot; that earlier Views have not
// changed; and that the changes lead to the same holders and waiters.
//
// The commands have all the mistakes that senders can make: they are repeated and reordered,
// have wrong marks and secrets, use a number twice, or are beyond the window.
// Timestamps also go back, and come from wrong terms.
func TestProperties(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := newHarness(t)
		for range 1 + pick(t, "entries", 60) {
			h.step()
		}
		h.checkSavedViews(0)
	})
}

// A harness has the state machine, a replica, the reference model and the senders of commands.
type harness struct {
	t             *rapid.T
	s             *State
	replica       *State
	model         *model
	scratch       Entry // reused by the replica's decoder
	index         api.Index
	term          api.Term
	clock         api.Instant
	holds         map[api.Token]string // by token: name, session and owner
	lastToken     api.Token
	senders       []*sender
	savedViews    []savedView
	follower      *follower
	disconnecting bool // nodes report disconnects
	flooring      bool // entries have floors
	guarding      bool // there are guarded names
	nesting       bool // there are prefix locks, and names below them
}

// A savedView is a View with what it showed when it was made.
type savedView struct {
	view  *View
	locks string
	bytes []byte
}

func newHarness(t *rapid.T) *harness { return newHarnessOf(t, New) }

// newHarnessOf is newHarness for a kind of state: there are only commands that it supports.
func newHarnessOf(t *rapid.T, newState func() *State) *harness {
	s := newState()
	h := &harness{
		t: t, s: s, replica: newState(), model: newModel(s.externalStore), term: 1, holds: map[api.Token]string{},
		follower: newFollower(),
	}
	h.guarding = !s.externalStore && rare(t, "guarding", 2)
	h.nesting = !s.externalStore && rare(t, "nesting", 2)
	h.disconnecting = !s.externalStore && rare(t, "disconnecting", 2)
	h.flooring = !s.externalStore && rare(t, "flooring", 4)
	h.s.Watch(true) // but not the replica: watching must not change the state
	for i := range 1 + pick(t, "senders", 5) {
		h.senders = append(h.senders, &sender{nonce: api.Nonce{Lo: uint64(i + 1)}, next: 1, mark: 1})
	}
	return h
}

// step applies one random entry, checks everything and returns the entry.
func (h *harness) step() *Entry {
	e := h.randomEntry()
	h.index += api.Index(1 + pick(h.t, "index", 3))
	predicted := h.model.apply(h.term, e)
	out := slices.Clone(h.s.Apply(h.index, h.term, e))
	h.compareOutcomes(e, out, predicted)
	h.updateSenders(out)
	h.replicate(e, out)
	if err := h.s.Check(); err != nil {
		h.t.Fatalf("got %v\n%s\nwant no error", err, h.stateText())
	}
	if err := errors.Join(h.follower.apply(h.s.Changes()), h.follower.compare(h.s)); err != nil {
		h.t.Fatalf("the changes do not lead to the state: %v", err)
	}
	if got, want := locksOf(h.s.View()), h.model.locks(); got != want {
		h.t.Fatalf("locks of the machine:\n%sof the model:\n%s", got, want)
	}
	h.compareGates()
	h.checkTokens()
	h.checkQueries()
	if rare(h.t, "save view", 10) {
		v := h.s.View()
		h.savedViews = append(h.savedViews, savedView{v, locksOf(v), viewBytes(h.t, v)})
	}
	h.checkSavedViews(8)
	return e
}

// compareOutcomes compares an entry's outcomes with the model's.
func (h *harness) compareOutcomes(e *Entry, out, predicted []api.Outcome) {
	same := len(out) == len(predicted)
	for i := range out {
		same = same && withoutTime(out[i]) == predicted[i]
		h.checkTime(i, &out[i])
	}
	if same {
		return
	}
	var got, want strings.Builder
	for i := range out {
		fmt.Fprintf(&got, "%+v\n", withoutTime(out[i]))
	}
	for i := range predicted {
		fmt.Fprintf(&want, "%+v\n", predicted[i])
	}
	h.t.Fatalf("entry %+v\noutcomes of the machine:\n%sof the model:\n%s%s", e, &got, &want, h.stateText())
}

// compareGates compares where the waiters are stopped. A difference can take many entries to show
// in an outcome, or never does.
func (h *harness) compareGates() {
	for _, w := range h.model.waiters {
		for name, want := range w.gates {
			if got, _ := h.s.stoppedAt(name, w.turn); got != want {
				h.t.Fatalf("s%d#%d is stopped at %q on its way to %s, want %q\n%s", w.sender, w.seq, got, name, want,
					h.stateText())
			}
		}
	}
}

// checkTime checks the fields that the model does not predict: an outcome has the index and
// time of the entry that first produced it, so never later ones than the current entry's.
func (h *harness) checkTime(i int, o *api.Outcome) {
	r := &o.Result
	if r.Index > h.index || r.At > h.model.now || r.Index == h.index && r.At != h.model.now {
		h.t.Fatalf("outcome %+v of entry %d at %d", o, h.index, h.model.now)
	}
	if r.Index == h.index && r.Order > uint32(i)+1 {
		h.t.Fatalf("outcome %+v is at position %d", o, i+1)
	}
}

// checkTokens checks I3 without the model: a token always belongs to the same hold, and the
// token of a new hold is higher than all earlier tokens.
func (h *harness) checkTokens() {
	newest := h.lastToken
	page, _ := h.s.View().Locks("", "", 1<<30)
	for _, l := range page {
		for _, holder := range l.Holders {
			hold := fmt.Sprintf("%s by s%d/%s", l.Name, holder.Session, holder.Owner)
			switch known := h.holds[holder.Token]; {
			case known == "" && holder.Token > h.lastToken:
				h.holds[holder.Token] = hold
				newest = max(newest, holder.Token)
			case known != hold:
				h.t.Fatalf("token %d belongs to %q, and belonged to %q; the last token was %d",
					holder.Token, hold, known, h.lastToken)
			}
		}
	}
	h.lastToken = newest
}

// replicate encodes the entry and applies it to the replica, which is sometimes restored from
// its snapshot first.
func (h *harness) replicate(e *Entry, out []api.Outcome) {
	if rare(h.t, "restore", 5) {
		h.replica = restored(h.t, h.replica)
		h.replica.externalStore = h.s.externalStore
	}
	if err := DecodeEntry(encodeEntry(e), &h.scratch); err != nil {
		h.t.Fatalf("decode %+v: %v", e, err)
	}
	if again := h.replica.Apply(h.index, h.term, &h.scratch); !slices.Equal(again, out) {
		h.t.Fatalf("entry %+v\noutcomes of the machine:\n%+v\nof the replica:\n%+v", e, out, again)
	}
	if h.s.Chain() != h.replica.Chain() {
		h.t.Fatalf("chains differ: %v and %v", h.s.Chain(), h.replica.Chain())
	}
	if !bytes.Equal(snapshot(h.t, h.s), snapshot(h.t, h.replica)) {
		h.t.Fatalf("snapshots differ after %+v", e)
	}
	var a, b strings.Builder
	printState(&a, h.s)
	printState(&b, h.replica)
	if a.String() != b.String() {
		h.t.Fatalf("state of the machine:\n%sof the replica:\n%s", &a, &b)
	}
}

// checkQueries compares the state's query methods with the model.
func (h *harness) checkQueries() {
	s := h.senders[pick(h.t, "asked", len(h.senders))]
	all, ok := h.s.Undelivered(s.session, EventsResentMax)
	ss := h.model.sessions[s.session]
	if ok != (ss != nil) {
		h.t.Fatalf("session %d: undelivered %v", s.session, ok)
	}
	if h.s.Ended(s.session) != (s.session != 0 && ss == nil) && s.session != 0 {
		h.t.Fatalf("session %d: ended %v", s.session, h.s.Ended(s.session))
	}
	if ss == nil {
		return
	}
	for i := range all {
		if e := ss.events[i]; withoutTime(all[i]) != e {
			h.t.Fatalf("undelivered %+v, not %+v", all[i], e)
		}
	}
	if len(all) != len(ss.events) || h.s.TTL(s.session) != ss.ttl {
		h.t.Fatalf("session %d has %d events, not %d", s.session, len(all), len(ss.events))
	}
	if got, want := sessionOf(h.s, ss.id), h.model.session(ss); got != want {
		h.t.Fatalf("session %d of the machine:\n%sof the model:\n%s", ss.id, got, want)
	}
	for range 3 {
		seq := s.next + 1 - api.Seq(pick(h.t, "lookup", int(min(s.next, numbersBack))+1))
		if n := len(s.sent); n > 0 && rare(h.t, "lookup of one that was sent", 2) {
			seq = max(1, s.sent[pick(h.t, "which", n)].Seq)
		}
		h.checkLookup(ss, seq)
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
		h.t.Fatalf("lookup of %+v: %v %v, not %v %v", k, found, o.Result.Status, want, status)
	}
}

// checkSavedViews checks that Views still show what they showed at first, and drops them,
// except the last few.
func (h *harness) checkSavedViews(keep int) {
	for len(h.savedViews) > keep {
		v := h.savedViews[0]
		if !bytes.Equal(viewBytes(h.t, v.view), v.bytes) || locksOf(v.view) != v.locks {
			h.t.Fatalf("the view of entry %d has changed from\n%sto\n%s", v.view.Applied(), v.locks, locksOf(v.view))
		}
		h.savedViews = h.savedViews[1:]
	}
}

func (h *harness) stateText() string {
	var b strings.Builder
	printState(&b, h.s)
	return b.String()
}

// TestMain sets rapid's defaults: more runs, less time to shrink a failure (SHRINK, if only
// the verdict counts), and no file for it in the source tree, since the printed seed is enough.
func TestMain(m *testing.M) {
	standardSteps.commands = math.MaxInt32 // most tests are about something else: each entry runs all of its commands
	flag.Parse()                           // for -short; the second call restores the command line's values
	for name, value := range map[string]string{
		"blends":           testsize.Pick("48", "4"),
		"rapid.checks":     testsize.Pick("300", "100"), // under -short, rapid runs a fifth of these
		"rapid.shrinktime": cmp.Or(os.Getenv("SHRINK"), "10s"), "rapid.nofailfile": "true",
	} {
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	flag.Parse()
	os.Exit(m.Run())
}
