package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// In random histories of all features, a view says that a name is taken exactly if the state
// machine would not grant it, and every flip comes with a change. Writes pass gates at random.
func TestAvailability(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*blendSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b, taken := newBlend(t, seed), make(map[string]bool)
			b.caching = b.oneIn(3)
			b.guarding = b.oneIn(4)
			b.etcd = b.oneIn(3)
			for range 120 {
				all := b.commands()
				for _, c := range all {
					if c.Op == api.OpWrite {
						c.Writes[0].Pass = anyOf(b, 0, api.PassAwaited, api.PassHeld)
					}
				}
				b.apply(anyOf(b, 0, 0, 300*api.Millisecond, api.Second), all...)
				for _, name := range []string{"a/", "a/b/", "a/x", "a/b/x", "a/b/idle", "a/p", "z", "y/", "y/x"} {
					taken[name] = b.checkAvailability(name, taken[name])
				}
			}
		})
	}
}

// checkAvailability returns whether a name is taken for an exclusive lock.
func (b *blend) checkAvailability(name string, before bool) bool {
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
	s, client := New(), native{id: 1}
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
