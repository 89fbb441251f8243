package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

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
