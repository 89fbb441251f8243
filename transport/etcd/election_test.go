package etcd

import (
	"context"
	"errors"
	"testing"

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
	if err := first.Campaign(ctx, "one"); err != nil {
		t.Fatal(err)
	}
	expect("one")
	won := make(chan error, 1)
	go func() { won <- second.Campaign(ctx, "two") }()
	if err := first.Proclaim(ctx, "one again"); err != nil {
		t.Fatal(err)
	}
	expect("one again")
	if err := first.Resign(ctx); err != nil {
		t.Fatal(err)
	}
	if err := <-won; err != nil {
		t.Fatal(err)
	}
	expect("two")
	if err := first.Proclaim(ctx, "late"); !errors.Is(err, concurrency.ErrElectionNotLeader) {
		t.Errorf("proclaimed after the end: %v", err)
	}
	if r, err := first.Leader(ctx); err != nil || string(r.Kvs[0].Value) != "two" {
		t.Errorf("%v, %v", r, err)
	}
}
