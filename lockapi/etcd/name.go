package etcd

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A name is this process's state for a lock. It is dropped when idle.
type name struct {
	of      string
	latch   *latch          // the last in the chain of requests to etcd
	others  []*remoteWaiter // in queue order; includes all that are ahead of a local key
	holds   int             // number of local holds
	permits int64           // their permits
	waits   []*acquire      // local waiters, in queue order
	wakeup  chan struct{}
	watched bool // watch is running
}

// A remoteWaiter is another process's queue key. The state machine's own session holds or waits on
// its behalf.
type remoteWaiter struct {
	watchedKey
	want api.LockSpec
	seq  api.Seq // of the own session's acquire
	// foreign is set if the key is another program's data, and lasting if it also has no lease.
	foreign, lasting bool
}

// nameOf returns the state of a name, creating it if needed. b.mu is held.
func (b *Backend) nameOf(of string) *name {
	n := b.names[of]
	if n == nil {
		n = &name{of: of, wakeup: make(chan struct{}, 1)}
		b.names[of] = n
	}
	return n
}

// tidy forgets names that this process neither holds nor waits for. b.mu is held.
func (b *Backend) tidy(names ...string) {
	for _, of := range names {
		n := b.names[of]
		if n == nil || n.latch != nil || len(n.waits)+n.holds > 0 || n.watched {
			continue
		}
		for _, s := range n.others {
			b.applyOwn(api.Command{Op: api.OpAbandon, Target: s.seq})
		}
		delete(b.names, of)
		b.machine.State.ForgetTokenFloor(of)
	}
}

// wake wakes watch.
func (n *name) wake() { wait.Wake(n.wakeup) }

// A queueAt is a name's queue in etcd at a revision.
type queueAt struct {
	name     string
	revision int64
	keys     []*mvccpb.KeyValue // in queue order
	// drawn has the drawn keys at that revision, by key. Only readQueues sets it.
	drawn map[string]*mvccpb.KeyValue
}

// seenQueue builds a name's queue from a range read, omitting the keys of names under name + "/".
func (b *Backend) seenQueue(name string, revision int64, found []*mvccpb.KeyValue) queueAt {
	return queueAt{name: name, revision: revision, keys: slices.DeleteFunc(found, func(kv *mvccpb.KeyValue) bool {
		of, queued := b.lockOf(string(kv.Key))
		return !queued || of != name
	})}
}

// createdOf returns a key's create revision, or 0 if it is not in the queue.
func (q *queueAt) createdOf(key string) int64 {
	for _, kv := range q.keys {
		if string(kv.Key) == key {
			return kv.CreateRevision
		}
	}
	return 0
}

// compare reconciles the state machine with the other processes' keys in a queue. It adds the keys
// created before the given revision and, if release is set, releases those that were deleted. A
// release can grant the name to local waiters, so if there are any it is left to watch, which has a
// token for them. After an error (too many keys) nothing must be granted. b.mu is held.
func (b *Backend) compare(q *queueAt, before int64, release bool) error {
	n := b.nameOf(q.name)
	if release || before != math.MaxInt64 {
		// A holder that has left by now had a token below this revision, but perhaps above one that
		// was drawn earlier and is still in flight.
		b.machine.State.RaiseTokenFloor(q.name, api.Token(q.revision-1))
	}
	there := make(map[string]int64, len(q.keys))
	for _, kv := range q.keys {
		there[string(kv.Key)] = kv.CreateRevision
	}
	var gone []*remoteWaiter
	n.others = slices.DeleteFunc(n.others, func(s *remoteWaiter) bool {
		switch {
		case there[s.key] == s.created:
			delete(there, s.key) // already known
			return false
		case s.created > q.revision || !release:
			return false
		}
		gone = append(gone, s)
		return true
	})
	for _, s := range gone {
		b.applyOwn(api.Command{Op: api.OpAbandon, Target: s.seq})
	}
	for _, kv := range q.keys {
		if there[string(kv.Key)] == kv.CreateRevision && kv.CreateRevision < before && !b.isOurs(kv) {
			if err := b.addOther(n, q, kv); err != nil {
				return err
			}
		}
	}
	return nil
}

// addOther appends a remoteWaiter to the state machine's queue.
func (b *Backend) addOther(n *name, q *queueAt, kv *mvccpb.KeyValue) error {
	c, _ := contentOf(kv)
	// Each key has its own owner, so that none passes a local waiter. A reentry needs no priority:
	// its process keeps the hold's first key until the last grant ends.
	//fault:etcd-key-without-revision kv.CreateRevision -> 0
	owner := sha256.Sum256(fmt.Appendf(nil, "%s/%d", kv.Key, kv.CreateRevision))
	s := &remoteWaiter{watchedKey: watchedKey{key: string(kv.Key), created: kv.CreateRevision}}
	s.foreign, s.lasting = !isRequest(kv), kv.Lease == 0
	want, r := enterAs(c.want(q.name), func(w api.LockSpec) api.Result {
		c := b.machine.Number(api.Command{
			Op: api.OpAcquire, Specs: []api.LockSpec{w}, Owner: fmt.Sprintf("%x", owner), Wait: api.Forever,
		})
		s.seq = c.Seq
		return b.apply(nil, c)
	})
	switch r.Status {
	case api.StatusOK, api.StatusQueued:
		s.want = want
		at, _ := slices.BinarySearchFunc(n.others, s.created,
			func(other *remoteWaiter, created int64) int { return cmp.Compare(other.created, created) })
		n.others = slices.Insert(n.others, at, s)
	default:
		return backend.ErrorOf(r)
	}
	return nil
}
