package etcd

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A name is what this process knows of a lock. It is kept while anything is set.
type name struct {
	of      string
	turn    *turn         // the last of those who ask etcd for a place, one after the other
	others  []*otherPlace // places of other processes, in the order of the queue; at least all that are before one of ours
	holds   int           // of this process
	permits int64         // that these have
	waits   []*acquire    // of this process, in the order of the queue
	news    chan struct{}
	watched bool // watch runs
}

// An otherPlace is a place of another process. The own session of the machine holds or waits for it.
type otherPlace struct {
	key     string
	created int64
	seen    int64 // the revision at which it was there
	want    fsm.LockSpec
	seq     fsm.Seq // of the acquire of that session
}

// nameOf returns what is known of a name, to be changed. b.mu is held.
func (b *Backend) nameOf(of string) *name {
	n := b.names[of]
	if n == nil {
		n = &name{of: of, news: make(chan struct{}, 1)}
		b.names[of] = n
	}
	return n
}

// tidy forgets names that this process neither has nor wants. b.mu is held.
func (b *Backend) tidy(names ...string) {
	for _, of := range names {
		n := b.names[of]
		if n == nil || n.turn != nil || len(n.waits)+n.holds > 0 || n.watched {
			continue
		}
		for _, s := range n.others {
			b.order(fsm.Command{Op: fsm.OpAbandon, Target: s.seq})
		}
		delete(b.names, of)
	}
}

// wake wakes watch.
func (n *name) wake() {
	select {
	case n.news <- struct{}{}:
	default:
	}
}

// A queueAt is the queue of a name at a revision, as etcd has it.
type queueAt struct {
	name     string
	revision int64
	places   []*mvccpb.KeyValue // in the order of the queue
}

// seenQueue leaves out what is in the queues of names that begin with this one and a slash.
func (b *Backend) seenQueue(name string, revision int64, found []*mvccpb.KeyValue) queueAt {
	return queueAt{name: name, revision: revision, places: slices.DeleteFunc(found, func(kv *mvccpb.KeyValue) bool {
		of, queued := b.lockOf(string(kv.Key))
		return !queued || of != name
	})}
}

// createdOf is when a place was made; 0 if it is not there.
func (q *queueAt) createdOf(key string) int64 {
	for _, kv := range q.places {
		if string(kv.Key) == key {
			return kv.CreateRevision
		}
	}
	return 0
}

// compare has the machine know which places of other processes are in a queue: those before the revision `before` are added, and, if
// release, those who have left are released. That can grant the name to those of this process who wait: so watch does it
// then, which has a token for them. After an error (there are too many places) nothing may be granted. b.mu is held.
func (b *Backend) compare(q *queueAt, before int64, release bool) error {
	n := b.nameOf(q.name)
	there := make(map[string]int64, len(q.places))
	for _, kv := range q.places {
		there[string(kv.Key)] = kv.CreateRevision
	}
	var gone []*otherPlace
	n.others = slices.DeleteFunc(n.others, func(s *otherPlace) bool {
		switch {
		case there[s.key] == s.created:
			s.seen = max(s.seen, q.revision)
			delete(there, s.key) // it is known
			return false
		case s.created > q.revision || !release:
			return false
		}
		gone = append(gone, s)
		return true
	})
	for _, s := range gone {
		b.order(fsm.Command{Op: fsm.OpAbandon, Target: s.seq})
	}
	for _, kv := range q.places {
		if there[string(kv.Key)] == kv.CreateRevision && kv.CreateRevision < before && !b.isOurs(kv) {
			if err := b.addOther(n, q, kv); err != nil {
				return err
			}
		}
	}
	return nil
}

// addOther adds an otherPlace at the end of the machine's queue. One that is refused because of a conflict is not in the way: its own process
// has found the same conflict, and deletes the place.
func (b *Backend) addOther(n *name, q *queueAt, kv *mvccpb.KeyValue) error {
	c, ours := contentOf(kv)
	owner := sha256.Sum256(fmt.Appendf(nil, "%d %s", kv.Lease, c.Owner)) // who enters again is not in his own way
	if !ours {
		owner = sha256.Sum256(kv.Key)
	}
	s := &otherPlace{key: string(kv.Key), created: kv.CreateRevision, seen: q.revision}
	want, r := enterAs(c.want(q.name), ours, func(w fsm.LockSpec) fsm.Result {
		c := b.machine.Number(fsm.Command{Op: fsm.OpAcquire, Specs: []fsm.LockSpec{w}, Owner: fmt.Sprintf("%x", owner), Wait: fsm.Forever})
		s.seq = c.Seq
		return b.apply(nil, c)
	})
	switch r.Status {
	case fsm.StatusOK, fsm.StatusQueued:
		s.want = want
		at, _ := slices.BinarySearchFunc(n.others, s.created, func(other *otherPlace, created int64) int { return cmp.Compare(other.created, created) })
		n.others = slices.Insert(n.others, at, s)
	case fsm.StatusKindConflict, fsm.StatusLimitConflict:
	default:
		return backend.ErrorOf(r)
	}
	return nil
}
