package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// availabilityCheck checks that a view says that a name is taken exactly if the state machine would
// not grant it, and that every flip comes with a change.
func (b *history) availabilityCheck() func(*Entry, []api.Outcome) {
	names := []string{"a", "ab", "b", "p"}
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
		return c.Name == name && (c.Grant != 0 || c.Unheld)
	}
	if taken != before && !slices.ContainsFunc(b.s.Changes(), announces) {
		b.fail("%q is now taken: %t, with the changes %+v", name, taken, b.s.Changes())
	}
	return taken
}
