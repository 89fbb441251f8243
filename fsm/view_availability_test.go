package fsm

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// availabilityCheck checks that a view says that a name is taken exactly if the state machine would
// not grant it, and that every flip comes with a change.
func (b *history) availabilityCheck() func(*Entry, []api.Outcome) {
	names := []string{"a", "ab", "b", "p"}
	if b.has(withPrefixes) {
		names = []string{"a/", "a/b/", "a/x", "a/b/x", "a/b/idle", "a/p", "b", "y/", "y/x"}
	}
	of, taken := b.s, map[string]bool{}
	return func(*Entry, []api.Outcome) {
		if of != b.s { // the cluster was lost
			of, taken = b.s, map[string]bool{}
		}
		for _, name := range names {
			taken[name] = b.checkAvailability(name, taken[name])
		}
	}
}

// checkAvailability returns whether a name is taken for an exclusive lock.
func (b *history) checkAvailability(name string, before bool) bool {
	v := b.s.View()
	full, brief := v.Lock(name), v.Brief().Summary(name, 1)
	wants := []api.LockSpec{
		{Name: name, Kind: api.KindLock, Mode: api.Exclusive, Permits: 0, Limit: 0}, {
			Name: name, Kind: api.KindLock, Mode: api.Shared, Permits: 0, Limit: 0,
		}, {Name: name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 3},
	}
	if api.ValidPrefix(name) {
		wants = append(wants, api.LockSpec{Name: name, Kind: api.KindPrefix, Mode: api.Exclusive, Permits: 0, Limit: 0})
	}
	for _, want := range wants {
		admitted, _ := b.s.checkSpec(&request{holder: holder{kind: holderEnd}, turn: turnLast}, &want)
		if a := full.AvailabilityFor(want); a.Taken() == admitted && b.s.backlog.Len() == 0 {
			b.fail("%+v is admitted: %t, but the view says %+v", want, admitted, a)
		}
	}
	taken := full.AvailabilityFor(wants[0]).Taken()
	if brief.AvailabilityFor(wants[0]).Taken() != taken && b.s.backlog.Len() == 0 {
		b.fail("%q is taken: %t, but not so in a summary", name, taken)
	}
	announces := func(c api.Change) bool {
		return c.Name == name && (c.Grant != 0 || c.Unheld) || c.Prefix && api.IsBelow(name, c.Name)
	}
	if taken != before && !slices.ContainsFunc(b.s.Changes(), announces) {
		b.fail("%q is now taken: %t, with the changes %+v", name, taken, b.s.Changes())
	}
	return taken
}

// A node can read that a prefix is only awaited, and write after it has been granted.
//
//fault:release-passes-held-prefix
func TestWritesPassGates(t *testing.T) {
	s, client := New(), sender{session: 1}
	do := func(c api.Command) api.Result {
		return s.Apply(s.applied+1, 0, &Entry{Commands: []api.Command{c}})[0].Result
	}
	write := func(w api.Write, want api.Status) api.Token {
		t.Helper()
		c := client.command(api.OpWrite)
		c.Writes = []api.Write{w}
		r := do(c)
		if r.Status != want {
			t.Fatalf("%+v: got %v, want %v", w, r.Status, want)
		}
		return r.Token
	}
	do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour})
	lock := write(api.Write{Name: "a/lock", Kind: api.WritePut}, api.StatusOK)
	freeze := client.command(api.OpAcquire)
	freeze.Specs, freeze.Wait = []api.LockSpec{{Name: "a/", Kind: api.KindPrefix, Mode: api.Exclusive}}, api.Forever
	do(freeze)
	write(api.Write{Name: "a/signal", Kind: api.WritePut}, api.StatusBusy)
	signal := write(api.Write{Name: "a/signal", Kind: api.WritePut, Pass: api.PassAwaited}, api.StatusOK)
	write(api.Write{Name: "a/lock", Kind: api.WriteDelete, Token: lock}, api.StatusOK)
	write(api.Write{Name: "a/signal", Kind: api.WriteDelete, Token: signal}, api.StatusOK)
	write(api.Write{Name: "a/signal", Kind: api.WritePut, Pass: api.PassAwaited}, api.StatusBusy)
	write(api.Write{Name: "a/tokens", Kind: api.WritePut, Pass: api.PassHeld}, api.StatusOK)
}
