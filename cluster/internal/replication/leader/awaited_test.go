package leader

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// When a waiting etcd client is granted a lock, all nodes must apply that promptly, because it may
// be watching any of them. No client waits for other keyspace changes.
func TestEndOfWaitIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, 10*api.Second)
		seq := api.Seq(0)
		awaitedAfter := func(q keyspace.Request) int {
			before := len(r.awaited)
			seq++
			r.Inbox.PutAll(new(remoteNode), encoded(api.Command{
				Op: api.OpKeyspace, Session: 1, Seq: seq, Body: string(fsm.AppendKeyspaceRequest(nil, &q)),
			}))
			synctest.Wait()
			return len(r.awaited) - before
		}
		key := func(i keyspace.LeaseID) keyspace.Interval { return keyspace.Interval{Key: fmt.Sprintf("n/%x", i)} }
		for i := keyspace.LeaseID(1); i <= 2; i++ {
			put := keyspace.Op{Kind: keyspace.Put, Interval: key(i), Lease: i}
			if n := awaitedAfter(keyspace.Request{Kind: keyspace.Grant, Lease: i, TTL: 60}) +
				awaitedAfter(keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{put}}}); n != 0 {
				t.Errorf("client %d: %d entries are awaited, for a lease and a key", i, n)
			}
		}
		for i, want := range []int{1, 0} { // to the second client, then to no client
			leave := keyspace.Op{Kind: keyspace.Delete, Interval: key(keyspace.LeaseID(i + 1))}
			if n := awaitedAfter(keyspace.Request{
				Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{leave}},
			}); n != want {
				t.Errorf("client %d releases: %d awaited, want %d", i+1, n, want)
			}
		}
		_ = r.end()
	})
}
