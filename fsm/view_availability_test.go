package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
	full, brief := v.Lock(name), v.Brief().Glance(name)
	isExclusive := func(h api.HolderView) bool { return h.Mode == api.Exclusive }
	if brief.Stored != full.Stored || slices.ContainsFunc(full.Holders[len(brief.Holders):], isExclusive) {
		b.fail("a glance shows %+v of %+v", brief, full)
	}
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
		if a := brief.AvailabilityFor(want); a.Taken() == admitted && b.s.backlog.Len() == 0 {
			b.fail("%+v is admitted: %t, but a glance says %+v", want, admitted, a)
		}
	}
	taken := full.AvailabilityFor(wants[0]).Taken()
	announces := func(c api.Change) bool {
		return c.Name == name && (c.Grant != 0 || c.Unheld)
	}
	if taken != before && !slices.ContainsFunc(b.s.Changes(), announces) {
		b.fail("%q is now taken: %t, with the changes %+v", name, taken, b.s.Changes())
	}
	return taken
}

func permitsOf(permits, limit api.Permits) api.LockSpec {
	return api.LockSpec{Name: "x", Kind: api.KindSemaphore, Mode: api.Counted, Permits: permits, Limit: limit}
}

// tryAfterView returns whether a view says that a request is taken, and checks that by making it.
func (c *costs) tryAfterView(t *testing.T, want api.LockSpec) (taken bool) {
	t.Helper()
	full, brief := c.s.View().Lock(want.Name), c.s.View().Brief().Summary(want.Name, 1)
	taken = full.AvailabilityFor(want).Taken()
	assert.Equal(t, taken, brief.AvailabilityFor(want).Taken(), "a summary")
	r := c.do(api.Command{Op: api.OpAcquire, Session: 3, Owner: "newcomer", Specs: []api.LockSpec{want}})
	require.Equal(t, taken, r.Status != api.StatusOK, "the acquire's status is %v", r.Status)
	return taken
}

func TestAvailabilityCountsUnlistedPermits(t *testing.T) {
	const holders, limit = api.ListedMax + 100, 2*(api.ListedMax+100) + 1
	c := newCosts()
	for range holders {
		c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: []api.LockSpec{permitsOf(2, limit)}})
	}
	fromOlderNode := c.s.View().Lock("x")
	fromOlderNode.PermitsHeld = 0
	assert.True(t, fromOlderNode.Availability().Taken(), "a truncated list proves nothing")
	assert.True(t, c.tryAfterView(t, permitsOf(2, limit)))
	assert.False(t, c.tryAfterView(t, permitsOf(1, limit)))
	assert.True(t, c.tryAfterView(t, permitsOf(1, limit)))
}

func TestAvailabilityKnowsTheLimitsInUse(t *testing.T) {
	c := newCosts()
	for i := range api.Permits(LimitsMax) {
		require.False(t, c.tryAfterView(t, permitsOf(1, 100+i)))
	}
	assert.True(t, c.tryAfterView(t, permitsOf(1, 200)))
	assert.False(t, c.tryAfterView(t, permitsOf(1, 101)))
}

// The last reader waits to re-enter, and for another name. It does not keep new readers out.
func TestAvailabilityKnowsAnUnlistedReader(t *testing.T) {
	c, both := newCosts(), names(2, api.Shared)
	c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: names(2, api.Exclusive)[1:]})
	for i := range api.ListedMax {
		c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: both[:1]})
	}
	c.do(api.Command{Op: api.OpAcquire, Session: 2, Owner: "last", Specs: both[:1]})
	queued := c.do(api.Command{Op: api.OpAcquire, Session: 2, Owner: "last", Specs: both, Wait: api.Forever})
	require.Equal(t, api.StatusQueued, queued.Status)
	assert.False(t, c.tryAfterView(t, both[0]))
}

// Absent waiters do not count against yieldingMax.
func TestAvailabilityKnowsWhoYields(t *testing.T) {
	c := newCosts()
	wait := func(id api.SessionID, want api.LockSpec) {
		c.do(api.Command{Op: api.OpAcquire, Session: id, Specs: []api.LockSpec{want}, Wait: api.Forever})
	}
	c.attach()
	wait(2, permitsOf(3, 6))
	for range yieldingMax {
		wait(1, permitsOf(6, 6))
	}
	wait(2, permitsOf(1, 2))
	c.disconnect()
	c.s.now = c.s.now.Add(DisconnectGrace)
	c.do()
	assert.False(t, c.tryAfterView(t, permitsOf(1, 6)))
}
