package etcd

import (
	"fmt"
	"testing"

	"go.etcd.io/etcd/client/v3/concurrency"
)

// BenchmarkMutex measures an uncontended lock and unlock with etcd's client library on three nodes.
func BenchmarkMutex(b *testing.B) {
	nodes := startNodes(b, 3)
	ctx := contextOf(b)
	b.SetParallelism(32)
	c := dial(b, nodes[0])
	session(b, c, 60) // waits for the election
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		s := session(b, c, 60)
		m := concurrency.NewMutex(s, fmt.Sprint("n", s.Lease()))
		for pb.Next() {
			if err := m.Lock(ctx); err != nil {
				b.Error(err)
				return
			}
			if err := m.Unlock(ctx); err != nil {
				b.Error(err)
				return
			}
		}
	})
}
