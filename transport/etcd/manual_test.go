package etcd

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// etcd clients see a Terraform lock or a manual hold as a key, but cannot end it through that.
func TestManualHoldOutlivesItsKey(t *testing.T) {
	node, ctx := startNodes(t, 1)[0], contextOf(t)
	svc, c := node.server.service, dial(t, node)
	locked, err := svc.LockState(ctx, svc.Authorizer.Caller("HTTP", nil, nil), "x", "1", `{"ID":"1"}`, 0)
	require.NoError(t, err)
	require.Equal(t, api.StatusOK, locked.Status)
	waiter := session(t, c, 60)
	_, err = c.Put(ctx, "x/"+strconv.FormatInt(int64(waiter.Lease()), 16), "", clientv3.WithLease(waiter.Lease()))
	require.NoError(t, err)
	first, err := c.Get(ctx, "x/", clientv3.WithFirstCreate()...)
	require.NoError(t, err)
	key := first.Kvs[0]
	require.NotEqual(t, int64(waiter.Lease()), key.Lease)

	// Each might be refused or do nothing.
	_, _ = c.Put(ctx, string(key.Key), "mine", clientv3.WithLease(waiter.Lease()))
	_, _ = c.Delete(ctx, string(key.Key))
	_, _ = c.Delete(ctx, "x", clientv3.WithPrefix())
	_, _ = c.Revoke(ctx, clientv3.LeaseID(key.Lease))
	_, _ = c.Revoke(ctx, waiter.Lease())

	view, err := svc.Inspect(ctx, backend.Query{Name: "x"})
	require.NoError(t, err)
	require.Len(t, view.Locks[0].Holders, 1)
	require.Equal(t, locked.Token, view.Locks[0].Holders[0].Token)
}
