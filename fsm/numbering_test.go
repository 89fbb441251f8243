package fsm

import (
	"math"
	"slices"
	"testing"
)

// A state uses the IDs and tokens that it is given, and continues counting when they run out.
func TestNumbering(t *testing.T) {
	s := New()
	apply := func(c Command) Result {
		t.Helper()
		r := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.Now() + 1, Commands: []Command{c}})[0].Result
		if r.Status != StatusOK {
			t.Fatalf("%+v: %+v", c, r)
		}
		return r
	}
	var sessions []SessionID
	for _, id := range []SessionID{900, 70} {
		s.NextSession(id)
		sessions = append(sessions, apply(Command{
			Op: OpOpen, Nonce: Nonce{Hi: uint64(id)}, Secret: Secret{1}, TTL: Hour,
		}).Session)
	}
	if !slices.Equal(sessions, []SessionID{900, 70}) {
		t.Errorf("sessions %v", sessions)
	}
	s.UseTokens([]Token{40, 60}, 70)
	wants := func(names ...string) (all []LockSpec) {
		for _, name := range names {
			all = append(all, LockSpec{Name: name, Kind: KindLock, Mode: Exclusive})
		}
		return all
	}
	acquire := Command{Op: OpAcquire, Session: 70, Incarnation: 1, Seq: 1, Specs: wants("strange")}
	if r := apply(acquire); r.Token != 0 {
		t.Errorf("a stranger has token %d", r.Token)
	}
	acquire.Session, acquire.Specs = 900, wants("a", "b", "c")
	if !s.Admits(&acquire) {
		t.Error("free names are not admitted")
	}
	r := apply(acquire)
	if tokens := append([]Token{r.Token}, r.Rest.All()...); !slices.Equal(tokens, []Token{40, 60, 61}) {
		t.Errorf("tokens %v", tokens)
	}
	for _, other := range [][]LockSpec{wants("d", "strange"),
		{{Name: "a", Kind: KindSemaphore, Mode: Counted, Permits: 1, Limit: 1}}} {
		acquire.Specs = other
		if s.Admits(&acquire) {
			t.Errorf("%+v is admitted", other)
		}
	}
	s.Lose(900, r.Grant)
	out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.Now() + 1})
	if len(out) != 1 || out[0].Kind != OutcomeLoss || out[0].Result.Grant != r.Grant {
		t.Errorf("%+v, want a loss", out)
	}
}

// Clients choose the seqs of their commands, and how often they resume a session. No choice wraps a
// number around to 0, with which a node could neither continue nor start from a snapshot.
func TestNumbersNeverWrapAround(t *testing.T) {
	c := newCosts()
	release := Command{Op: OpRelease, Session: 1, Incarnation: 1}
	for _, seq := range []Seq{math.MaxUint64, 1 << 63, SeqMax + 1, 0} {
		release.Seq = seq
		if r := c.apply(release); r.Status != StatusInvalid {
			t.Errorf("seq %d: %+v", seq, r)
		}
	}
	release.Seq, release.Mark = SeqMax, SeqMax
	if r := c.apply(release); r.Status != StatusNotHeld {
		t.Errorf("the last seq: %+v", r)
	}
	c.s.own(c.s.session(1)).incarnation = math.MaxUint32 - 1
	resume := Command{Op: OpResume, Session: 1, Nonce: Nonce{Lo: 1}, Secret: c.s.session(1).secret}
	for range 2 {
		if r := c.apply(resume); r.Incarnation != math.MaxUint32 || r.Value != uint64(SeqMax)+1 {
			t.Errorf("the last incarnation: %+v", r)
		}
	}
	resume.Nonce.Lo++
	if r := c.apply(resume); r.Status != StatusFenced {
		t.Errorf("a resume after the last incarnation: %+v", r)
	}
	restored(t, c.s)
}
