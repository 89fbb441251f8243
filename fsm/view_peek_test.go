package fsm

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A node can peek for every request. If that cloned a tree, each entry would copy what it modifies.
func TestPeekClonesNothing(t *testing.T) {
	s := New()
	put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "k"}}
	s.space.Do(thenRequest(put), 0, (*keyspaceLocks)(s))
	require.NotNil(t, s.Peek().space, "the view has no keyspace")
	if n := testing.AllocsPerRun(100, func() { s.Peek() }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestPageAllocatesOnlyWhatItShows(t *testing.T) {
	const locks = 100
	s := New()
	s.Apply(1, 0, &Entry{Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour}}})
	for i := range locks {
		spec := api.LockSpec{Name: strconv.Itoa(i), Kind: api.KindLock, Mode: api.Exclusive}
		seq := api.Seq(i + 1)
		c := api.Command{Op: api.OpAcquire, Session: 1, Seq: seq, Mark: seq, Specs: []api.LockSpec{spec}}
		s.Apply(api.Index(i+2), 0, &Entry{Commands: []api.Command{c}})
	}
	v := s.View()
	page, _ := v.Locks("", "", locks)
	require.Len(t, page, locks)
	n := testing.AllocsPerRun(10, func() { v.Locks("", "", locks) })
	require.Less(t, n, 1.5*locks, "each lock needs only its list of holders")
}
