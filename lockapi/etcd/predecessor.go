package etcd

import (
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/lockd-io/lockd/fsm/api"
)

// A hold can start while the key of a local predecessor is still being deleted, and other processes
// would see that key as the holder. A lock's drawn key tells them better, which keeps handoffs
// fast. Any other hold waits for the deletion: its token is withheld like an undrawn one.

// withoutPredecessors returns a queue without the keys that conflict with a later key of their
// process, if that has drawn a token. A semaphore's does not show whose permits it has got.
func (b *Backend) withoutPredecessors(q *queueAt) (keys []*mvccpb.KeyValue) {
	holding := make(map[string]api.Mode) // by process
	for _, kv := range slices.Backward(q.keys) {
		c, parsed := contentOf(kv)
		//fault:etcd-shows-predecessor false
		if mode, held := holding[c.Process]; held && excludes(mode, c.Mode) {
			continue
		}
		if parsed && c.Mode != api.Counted && b.drawnToken(q, kv) != 0 {
			holding[c.Process] = c.Mode
		}
		keys = append(keys, kv)
	}
	slices.Reverse(keys)
	return keys
}

// excludes reports whether a key with one mode can block a key with the other.
func excludes(a, b api.Mode) bool { return a != api.Shared || b != api.Shared }

// predecessorWaitMax bounds the wait, which serves only what others see, and delays later events.
const predecessorWaitMax = 100 * time.Millisecond

// predecessors lists, by name, the abandoned keys that might still be in etcd, oldest first. A
// list's elements are never overwritten, so it can be kept without a copy. Backend.mu guards it.
type predecessors map[string][]*queueKey

func (all predecessors) add(p *queueKey) {
	p.gone = make(chan struct{})
	all[p.name] = append(all[p.name], p)
}

// remove records that a key has left etcd.
func (all predecessors) remove(p *queueKey) {
	if p.gone == nil {
		return
	}
	close(p.gone)
	if first := slices.IndexFunc(all[p.name], (*queueKey).lingers); first >= 0 {
		all[p.name] = all[p.name][first:]
	} else {
		delete(all, p.name)
	}
}

// of returns the keys that a new hold waits for.
func (all predecessors) of(hold *queueKey) []*queueKey {
	proves := hold.draws && hold.content.Mode != api.Counted
	hides := func(p *queueKey) bool {
		if excludes(p.content.Mode, hold.content.Mode) {
			return !proves
		}
		return p.session == hold.session && p.content.Owner == hold.content.Owner // it would look like a re-entry
	}
	if !slices.ContainsFunc(all[hold.name], hides) {
		return nil
	}
	return all[hold.name]
}

func (p *queueKey) lingers() bool {
	select {
	case <-p.gone:
		return false
	default:
		return true
	}
}

// await returns once all keys have left etcd, or after predecessorWaitMax.
func (all predecessors) await() {
	timeout := time.After(predecessorWaitMax)
	for _, keys := range all {
		for _, p := range keys {
			select {
			case <-p.gone:
			case <-timeout:
				return
			}
		}
	}
}
