package fsm

import (
	"fmt"
	"slices"
	"testing"
)

// In random histories of all features, a view says that a name is taken exactly if the state
// machine would not grant it, and every flip comes with a change. Writes pass gates at random.
func TestAvailability(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*blendSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b, taken := newBlend(t, seed), make(map[string]bool)
			b.caching, b.guarding, b.etcd = b.oneIn(3), b.oneIn(4), b.oneIn(3)
			for range 120 {
				all := b.commands()
				for _, c := range all {
					if c.Op == OpWrite {
						c.Writes[0].Pass = anyOf(b, 0, PassAwaited, PassHeld)
					}
				}
				b.apply(anyOf(b, 0, 0, 300*Millisecond, Second), all...)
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
	wants := []LockSpec{
		{name, KindLock, Exclusive, 0, 0}, {name, KindLock, Shared, 0, 0}, {name, KindSemaphore, Counted, 1, 3},
	}
	if ValidPrefix(name) {
		wants = append(wants, LockSpec{name, KindPrefix, Exclusive, 0, 0})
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
	announces := func(c Change) bool {
		return c.Name == name && (c.Grant != 0 || c.Unheld) || c.Prefix && IsBelow(name, c.Name)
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
	do := func(c Command) Result { return s.Apply(s.applied+1, 0, &Entry{Commands: []Command{c}})[0].Result }
	write := func(w Write, want Status) Token {
		t.Helper()
		c := client.command(OpWrite)
		c.Writes = []Write{w}
		r := do(c)
		if r.Status != want {
			t.Fatalf("%+v: got %v, want %v", w, r.Status, want)
		}
		return r.Token
	}
	do(Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, TTL: Hour})
	lock := write(Write{Name: "a/lock", Kind: WritePut}, StatusOK)
	freeze := client.command(OpAcquire)
	freeze.Specs, freeze.Wait = []LockSpec{{Name: "a/", Kind: KindPrefix, Mode: Exclusive}}, Forever
	do(freeze)
	write(Write{Name: "a/signal", Kind: WritePut}, StatusBusy)
	signal := write(Write{Name: "a/signal", Kind: WritePut, Pass: PassAwaited}, StatusOK)
	write(Write{Name: "a/lock", Kind: WriteDelete, Token: lock}, StatusOK)
	write(Write{Name: "a/signal", Kind: WriteDelete, Token: signal}, StatusOK)
	write(Write{Name: "a/signal", Kind: WritePut, Pass: PassAwaited}, StatusBusy)
	write(Write{Name: "a/tokens", Kind: WritePut, Pass: PassHeld}, StatusOK)

	s, client = NewAt(LevelFirst), native{id: 1}
	do(Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, TTL: Hour})
	write(Write{Name: "a/tokens", Kind: WritePut, Pass: PassHeld}, StatusLevel)
}
