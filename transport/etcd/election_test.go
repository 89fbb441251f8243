package etcd

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// Observers on other nodes see each leader in turn, with its proclaimed values.
func TestElection(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	ctx := contextOf(t)
	first := concurrency.NewElection(session(t, dial(t, nodes[0]), 10), "app/leader")
	second := concurrency.NewElection(session(t, dial(t, nodes[1]), 10), "app/leader")
	watching, stop := context.WithCancel(ctx)
	defer stop()
	seen := concurrency.NewElection(session(t, dial(t, nodes[2]), 10), "app/leader").Observe(watching)
	expect := func(value string) {
		t.Helper()
		for r := range seen {
			if got := string(r.Kvs[0].Value); got == value {
				return
			}
		}
		t.Fatalf("the observer never saw %q", value)
	}
	require.NoError(t, first.Campaign(ctx, "one"))
	expect("one")
	won := make(chan error, 1)
	go func() { won <- second.Campaign(ctx, "two") }()
	require.NoError(t, first.Proclaim(ctx, "one again"))
	expect("one again")
	require.NoError(t, first.Resign(ctx))
	require.NoError(t, <-won)
	expect("two")
	assert.ErrorIs(t, first.Proclaim(ctx, "late"), concurrency.ErrElectionNotLeader, "proclaimed after the end")
	if r, err := first.Leader(ctx); err != nil || string(r.Kvs[0].Value) != "two" {
		t.Errorf("got %v, %v; want the value two", r, err)
	}
}
