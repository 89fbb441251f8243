package fsm

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// keyspaceLoad has requests to the keyspace, each with its own lease.
type keyspaceLoad struct {
	*workload
	made int
}

func (w *keyspaceLoad) request(r *keyspace.Request) {
	c := w.next(0)
	c.Op, c.Body = api.OpKeyspace, string(AppendKeyspaceRequest(nil, r))
	w.add(c)
}

func (w *keyspaceLoad) key(i int) string { return fmt.Sprintf("service/%08d/%x", i, leaseOf(i)) }

func leaseOf(i int) keyspace.LeaseID { return keyspace.LeaseID(1<<56 + i) }

func (w *keyspaceLoad) grant(n int) {
	for ; n > 0; n-- {
		w.request(&keyspace.Request{Kind: keyspace.Grant, Lease: leaseOf(w.made), TTL: 60})
		w.made++
	}
	w.apply()
}

func (w *keyspaceLoad) lock(i int) {
	client := etcdClient{name: fmt.Sprintf("service/%08d", i), key: w.key(i), lease: leaseOf(i)}
	w.request(client.lockTxn())
}

func (w *keyspaceLoad) unlock(i int) {
	w.request(&keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
		Then: []keyspace.Op{{Interval: keyspace.Interval{Key: w.key(i)}, Kind: keyspace.Delete}},
	}})
}

// BenchmarkKeyspace applies the transactions with which etcd's own library locks and unlocks, and
// renewals, while there are 100,000 other locks. The time is per request.
func BenchmarkKeyspace(b *testing.B) {
	const held, batch = 100_000, 256
	w := &keyspaceLoad{workload: newWorkload(b, 1, 0)}
	w.grant(held + batch)
	for i := range held {
		w.lock(i)
	}
	w.apply()
	var lock, unlock, renew []api.Command
	fill := func(to *[]api.Command, request func(int)) {
		for i := range batch {
			request(held + i)
		}
		*to = append(*to, w.e.Commands...)
		w.e.Commands = w.e.Commands[:0]
	}
	fill(&lock, w.lock)
	fill(&unlock, w.unlock)
	fill(&renew, func(i int) {
		w.request(&keyspace.Request{Kind: keyspace.Renew, Renewals: []keyspace.Renewal{{Lease: leaseOf(i)}}})
	})
	run := func(commands []api.Command) {
		for _, c := range commands {
			n := w.next(0)
			c.Seq, c.Mark = n.Seq, n.Mark
			w.e.Commands = append(w.e.Commands, c)
		}
		w.apply()
	}
	b.Run("lock+unlock", func(b *testing.B) {
		b.ReportAllocs()
		for n := 0; n < b.N; n += 2 * batch {
			run(lock)
			run(unlock)
		}
	})
	b.Run("renew", func(b *testing.B) {
		b.ReportAllocs()
		for n := 0; n < b.N; n += batch {
			run(renew)
		}
	})
}

// BenchmarkKeyspaceMemory reports the bytes of an idle lease, and of a held lock of etcd's own
// library without its lease.
func BenchmarkKeyspaceMemory(b *testing.B) {
	const n = 100_000
	for range b.N {
		w := &keyspaceLoad{workload: newWorkload(b, 1, 0)}
		before := heapInUse()
		w.grant(n)
		leases := heapInUse()
		for i := range n {
			w.lock(i)
		}
		w.apply()
		keys := heapInUse()
		b.ReportMetric(float64(leases-before)/n, "B/lease")
		b.ReportMetric(float64(keys-leases)/n, "B/lock")
		runtime.KeepAlive(w)
	}
}

// heapInUse is the size of all reachable objects.
func heapInUse() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
