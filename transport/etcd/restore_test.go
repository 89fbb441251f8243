package etcd

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// Two clients are waiting for a lock, each on the key ahead of its own, when the cluster is lost.
// The restored cluster has none of these keys. On a delete event both would consider themselves the
// holder, and with no event they would wait forever, so their watches are canceled.
func TestWaitersAfterRestore(t *testing.T) {
	t.Parallel()
	old := startNodes(t, 1)[0]
	c, ctx := dial(t, old), contextOf(t)
	lease, err := c.Grant(ctx, 60)
	require.NoError(t, err)
	keys, from := []string{"x/1", "x/2", "x/3"}, clientv3.OpOption(nil)
	for _, key := range keys {
		r, err := c.Put(ctx, key, "", clientv3.WithLease(lease.ID))
		require.NoError(t, err)
		from = clientv3.WithRev(r.Header.Revision + 1)
	}
	var file bytes.Buffer
	require.NoError(t, old.Admin().SaveSnapshot(ctx, &file))
	restored := startNodes(t, 1)[0]
	c = dial(t, restored)
	early := c.Watch(ctx, keys[0], from, clientv3.WithCreatedNotify())
	<-early
	_, err = restored.Admin().RestoreSnapshot(ctx, &file, admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	for when, watch := range map[string]clientv3.WatchChan{"before": early, "after": c.Watch(ctx, keys[1], from)} {
		if r := <-watch; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
			t.Errorf("who has come %s the restore hears %+v", when, r)
		}
	}
}

// All disks are lost, and no operator steps in. Revisions keep rising, and the new cluster cancels
// a waiter's watch. A watch from the first revision is not from the lost cluster.
func TestWaiterAfterAllDisksAreLost(t *testing.T) {
	t.Parallel()
	ctx := contextOf(t)
	before, err := dial(t, startNodes(t, 1)[0]).Put(ctx, "key", "")
	require.NoError(t, err)
	c := dial(t, startNodes(t, 1)[0])
	if r := <-c.Watch(ctx, "key", clientv3.WithRev(before.Header.Revision)); !errors.Is(r.Err(), rpctypes.ErrCompacted) {
		t.Errorf("the old watch gets %+v", r)
	}
	_, err = c.Put(ctx, "key", "")
	require.NoError(t, err)
	if r := <-c.Watch(ctx, "key", clientv3.WithRev(1)); len(r.Events) != 1 || r.Header.Revision <= before.Header.Revision {
		t.Errorf("after revision %d, a new watch gets %+v", before.Header.Revision, r)
	}
}

// A watch can arrive before its node has applied the gap in which it starts.
func TestWatchBeforeItsGap(t *testing.T) {
	t.Parallel()
	node, ctx := startNodes(t, 2)[0], contextOf(t)
	lost := node.Serving().KeyspaceRevision() + 1<<40 // the floor takes a day to get there
	watch := dial(t, node).Watch(ctx, "key", clientv3.WithRev(int64(lost)), clientv3.WithCreatedNotify())
	<-watch
	restore := admin.Restore{NoBackup: true, ClientsStopped: true, MinToken: api.Token(lost) + 1}
	_, err := node.Admin().RestoreSnapshot(ctx, nil, restore)
	require.NoError(t, err)
	if r := <-watch; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
		t.Errorf("the watch gets %+v", r)
	}
}
