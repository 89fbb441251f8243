package etcd

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
)

// Reads stay out of the log, where they would slow down all clients. The exception is the first
// read of a queue, which creates its holder's placeholder key.
func TestReadsAreNotInTheLog(t *testing.T) {
	t.Parallel()
	nodes, ctx := startNodes(t, 3), contextOf(t)
	c := dial(t, nodes...)
	_, err := c.Put(ctx, "a", "1")
	require.NoError(t, err)
	applied := func() (last api.Index) {
		for _, n := range nodes {
			last = max(last, appliedBy(t, n.Node))
		}
		return last
	}
	read := func() {
		t.Helper()
		if r, err := c.Get(ctx, "a", clientv3.WithPrefix()); err != nil || r.Count != 1 {
			t.Fatalf("got %v, %v; want one key", r, err)
		}
		txn := c.Txn(ctx).If(clientv3.Compare(clientv3.Value("a"), "=", "1")).Then(clientv3.OpGet("a",
			clientv3.WithCountOnly()), clientv3.OpGet("b"))
		if r, err := txn.Commit(); err != nil || !r.Succeeded || r.Responses[0].GetResponseRange().Count != 1 {
			t.Fatalf("got %v, %v; want a successful read of one key", r, err)
		}
	}
	// Other entries are possible, but not one per read.
	const reads = 200
	before := applied()
	for range reads {
		read()
	}
	if entries := applied() - before; entries > reads/2 {
		t.Errorf("%d reads needed %d entries of the log", 2*reads, entries)
	}
}

func appliedBy(t testing.TB, n *cluster.Node) api.Index {
	s, err := n.Admin().Status(contextOf(t))
	require.NoError(t, err)
	return api.Index(s.AppliedIndex)
}

// A read-only client also sees holders from other protocols.
func TestReadsShowOtherHolders(t *testing.T) {
	t.Parallel()
	node, ctx := startNodes(t, 1)[0], contextOf(t)
	client, err := lockapi.New(node.Backend(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(ctx)
	for range 2 { // the queue is hidden again once the lock has been free
		g, err := client.Mutex("job").Acquire(ctx)
		require.NoError(t, err)
		if r, err := dial(t, node).Get(ctx, "job/", clientv3.WithPrefix()); err != nil || r.Count != 1 {
			t.Errorf("got %v, %v; want one key", r, err)
		}
		require.NoError(t, g.Release(ctx))
	}
}

// A large read yields its slot to a waiting one, and ends with its client.
func TestLargeReadsTakeTurns(t *testing.T) {
	slots := make(largeReads, 1)
	first, second := largeRead{slots: slots}, largeRead{slots: slots}
	require.NoError(t, first.pause(t.Context()))
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	require.ErrorIs(t, second.pause(short), context.DeadlineExceeded, "a second read runs next to the first")
	waits := make(chan error, 1)
	go func() {
		err := second.pause(t.Context())
		second.end()
		waits <- err
	}()
	for {
		select {
		case err := <-waits:
			first.end()
			if err != nil || len(slots) != 0 {
				t.Errorf("%v, %d slots are taken", err, len(slots))
			}
			return
		default:
			require.NoError(t, first.pause(t.Context()))
		}
	}
}
