package fsm

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// The Redis and etcd backends rely on these rejections. Their state would otherwise grant what
// other processes cannot see.
func TestExternalStoreRejects(t *testing.T) {
	for _, line := range []string{
		"s1#2 acquire y min=1s",
		"s1#2 acquire y detect",
		"s1#2 acquire y within=s1/g1",
		"s1#2 acquire y waiters=1",
		"s1#2 acquire y,z need=1",
		"s1#2 acquire x converts=g1 mode=shared",
		"s1#2 acquire y holdkey=k",
		"s1#2 acquire y notify",
		"s1#2 acquire y job=j",
		"s1#2 release g1 job=j result=failed",
		"s1#2 job j expect=1h",
		"s1#2 store x within=s1/g1 value=v",
		"s1#2 keep g1",
		"s1#2 recall x",
		"s1#2 force x",
		"s1#2 write y put=v",
		"s1#2 keyspace grant 1 ttl=5",
		"recover r floor=t100",
	} {
		s := NewForExternalStore()
		play(t, s, "open a", "s1#1 acquire x")
		if r := play(t, s, line); r.Status != api.StatusLevel || r.RequiredLevel() != 0 {
			t.Errorf("%s: %v at level %d, want a rejection that no upgrade lifts", line, r.Status, r.RequiredLevel())
		}
		s = New()
		play(t, s, "open a", "s1#1 acquire x")
		if r := play(t, s, line); r.Status == api.StatusLevel || r.Status == api.StatusInvalid {
			t.Errorf("%s: %v from an ordinary state, want it to be executed", line, r.Status)
		}
	}
}

func TestExternalStoreBehavior(t *testing.T) {
	for rule, c := range map[string]struct {
		lines              []string
		external, ordinary api.Status
	}{
		"a semaphore has one limit": {
			[]string{"s1#1 acquire pool permits=1 limit=2", "s2#1 acquire pool permits=1 limit=3"},
			api.StatusLimitConflict, api.StatusOK,
		},
		"no waiter for permits yields": {
			[]string{
				"s1#1 acquire pool permits=3 limit=6", "s2#1 acquire pool permits=4 limit=6 wait=forever",
				"s1#2 acquire pool permits=1 limit=6",
			},
			api.StatusBusy, api.StatusBusy,
		},
		"a reused seq releases the session's locks immediately": {
			[]string{"s1#1 acquire x", "s1#1 acquire y", "s2#1 acquire x"},
			api.StatusOK, api.StatusBusy,
		},
		"the backend acquires for other processes": {
			[]string{"s1#1 acquire x for=none max=1s proof=7", "s2#1 acquire x"},
			api.StatusBusy, api.StatusBusy,
		},
	} {
		for s, want := range map[*State]api.Status{NewForExternalStore(): c.external, New(): c.ordinary} {
			play(t, s, "open a", "open b")
			if got := play(t, s, c.lines...).Status; got != want {
				t.Errorf("%s: %v, want %v", rule, got, want)
			}
		}
	}
}

// Raising its level must not lift a state's restrictions.
func TestExternalStoreHasNoLevels(t *testing.T) {
	raise := api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: api.LevelLatest}
	if r := apply(NewForExternalStore(), raise); r.Status != api.StatusLevel {
		t.Errorf("%v, want a rejection", r.Status)
	}
}

func TestExternalStoreMatchesModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		compareWithModel(t, NewForExternalStore, externalFeatures)
	})
}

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
