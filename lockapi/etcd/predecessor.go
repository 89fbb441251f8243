package etcd

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A hold can start while the key of a local predecessor is still being deleted. Until then, other
// processes see that key as the holder, so the hold's token is withheld like an undrawn one.

// predecessorWaitMax bounds that wait. It serves only what others see, and delays later events.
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

// of returns the keys that a new hold waits for. Readers do not hide a reader.
func (all predecessors) of(hold *queueKey) []*queueKey {
	excludes := func(p *queueKey) bool { return p.content.Mode != api.Shared || hold.content.Mode != api.Shared }
	if !slices.ContainsFunc(all[hold.name], excludes) {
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
