package etcd

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/serving"
)

// An emptyQueue is a node whose local state has no key ahead of any waiter.
type emptyQueue struct{ serving.Keyspace }

func (emptyQueue) NoneCreatedUntil(keyspace.Revision, keyspace.Interval) (keyspace.Revision, int64, bool) {
	return 9, 1, true
}

// A count from local state can be stale, so other ranges need a linearizable read.
func TestOnlyAWaiterIsServedLocally(t *testing.T) {
	s := &server{node: emptyQueue{}}
	s.origin.Store(&origin{})
	for name, change := range map[string]func(*keyspace.Range){
		"a waiter":        nil,
		"unsorted":        func(r *keyspace.Range) { r.Sort, r.Order = 0, 0 },
		"only the count":  func(r *keyspace.Range) { r.CountOnly = true },
		"no maximum":      func(r *keyspace.Range) { r.CreatedMax = 0 },
		"a past revision": func(r *keyspace.Range) { r.Revision = 3 },
	} {
		op := keyspace.Op{Kind: keyspace.Get, Range: keyspace.Range{
			CreatedMax: 5, Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Descending,
		}}
		if change != nil {
			change(&op.Range)
		}
		if local := s.first(&op) != nil; local != (change == nil) {
			t.Errorf("%s: served locally: %v", name, local)
		}
	}
}
