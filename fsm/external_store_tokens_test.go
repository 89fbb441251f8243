package fsm

import (
	"math"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A state uses the IDs and tokens that it is given, and provisional tokens when they run out.
func TestNumbering(t *testing.T) {
	s := New()
	apply := func(c api.Command) api.Result {
		t.Helper()
		r := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.Now() + 1, Commands: []api.Command{c}})[0].Result
		if r.Status != api.StatusOK {
			t.Fatalf("%+v: got %+v; want StatusOK", c, r)
		}
		return r
	}
	var sessions []api.SessionID
	for _, id := range []api.SessionID{900, 70} {
		s.NextSession(id)
		sessions = append(sessions, apply(api.Command{
			Op: api.OpOpen, Nonce: api.Nonce{Hi: uint64(id)}, Secret: api.Secret{1}, TTL: api.Hour,
		}).Session)
	}
	if !slices.Equal(sessions, []api.SessionID{900, 70}) {
		t.Errorf("sessions %v", sessions)
	}
	s.UseTokens([]api.Token{40, 60}, 70)
	wants := func(names ...string) (all []api.LockSpec) {
		for _, name := range names {
			all = append(all, api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive})
		}
		return all
	}
	acquire := api.Command{Op: api.OpAcquire, Session: 70, Seq: 1, Specs: wants("strange")}
	if r := apply(acquire); r.Token != 0 {
		t.Errorf("a stranger has token %d", r.Token)
	}
	acquire.Session, acquire.Specs = 900, wants("a", "b", "c")
	if !s.Admits(&acquire) {
		t.Error("free names are not admitted")
	}
	r := apply(acquire)
	tokens := append([]api.Token{r.Token}, r.Rest.All()...)
	if !slices.Equal(tokens, []api.Token{40, 60, TokenProvisional}) {
		t.Errorf("tokens %v", tokens)
	}
	for _, other := range [][]api.LockSpec{wants("d", "strange"),
		{{Name: "a", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 1}}} {
		acquire.Specs = other
		if s.Admits(&acquire) {
			t.Errorf("%+v is admitted", other)
		}
	}
	s.Lose(900, r.Grant)
	out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.Now() + 1})
	if len(out) != 1 || out[0].Kind != api.OutcomeLoss || out[0].Result.Grant != r.Grant {
		t.Errorf("%+v, want a loss", out)
	}
}

func TestTokenFloorsOfNames(t *testing.T) {
	s := New()
	want := func(name string, token api.Token) {
		t.Helper()
		if got := s.newToken(1, name); got != token {
			t.Errorf("%s gets token %d, want %d", name, got, token)
		}
	}
	s.UseTokens([]api.Token{10, 20, 30}, 2)
	s.RaiseTokenFloor("a", 15)
	s.RaiseTokenFloor("a", 5)
	want("a", 20)
	want("a", 30)
	s.UseTokens([]api.Token{25}, 2)
	want("a", TokenProvisional)
	s.RaiseTokenFloor("b", 50)
	want("b", TokenProvisional+1)
	s.ForgetTokenFloor("b")
	want("b", 25)
}

// Clients choose the seqs of their commands. No choice wraps one around to 0, with which a node
// could neither continue nor start from a snapshot.
func TestNumbersNeverWrapAround(t *testing.T) {
	c := newCosts()
	release := api.Command{Op: api.OpRelease, Session: 1}
	for _, seq := range []api.Seq{math.MaxUint64, 1 << 63, api.SeqMax + 1, 0} {
		release.Seq = seq
		if r := c.apply(release); r.Status != api.StatusInvalid {
			t.Errorf("seq %d: %+v", seq, r)
		}
	}
	release.Seq, release.Mark = api.SeqMax, api.SeqMax
	if r := c.apply(release); r.Status != api.StatusNotHeld {
		t.Errorf("the last seq: %+v", r)
	}
	restored(t, c.s)
}
