package etcd

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// queue adds a to a name's waiters. b.mu is held.
func (b *Backend) queue(a *acquire, of string) {
	n := b.nameOf(of)
	n.waits = append(n.waits, a)
	if !n.watched {
		n.watched = true
		b.machine.Go(func() { b.watch(of, n) })
	}
}

// unqueue removes a from a name's waiters.
func (b *Backend) unqueue(a *acquire, of string) {
	n := b.nameOf(of)
	n.waits = slices.DeleteFunc(n.waits, func(other *acquire) bool { return other == a })
	n.wake()
}

// watch performs handoffs of a name as long as it has local waiters.
func (b *Backend) watch(of string, n *name) {
	for {
		b.mu.Lock()
		first := b.firstWaiter(n)
		if len(n.waits) == 0 || b.ctx.Err() != nil {
			n.watched = false
			b.tidy(of)
			b.flush()
			b.mu.Unlock()
			return
		}
		var ahead []remoteWaiter
		if first != nil {
			ahead = n.blockersOf(first.keyFor(of))
		}
		b.mu.Unlock()
		if b.awaitDeletion(ahead, n.wakeup) {
			b.handOver(first, of)
		}
	}
}

// firstWaiter returns the first waiter whose owner does not hold the name. No later waiter can be
// granted before it. b.mu is held.
func (b *Backend) firstWaiter(n *name) *acquire {
	for _, a := range n.waits {
		if !b.reenters(&api.Command{
			Session: a.session.id, Owner: a.command.Owner, Specs: []api.LockSpec{a.keyFor(n.of).content.want(n.of)},
		}) {
			return a
		}
	}
	return nil
}

// blockersOf returns the keys of which one must be deleted before p can be granted: the nearest
// predecessors that suffice to block it. A release therefore wakes one process or, for a semaphore,
// at most as many as there can be holders.
func (n *name) blockersOf(p *queueKey) (all []remoteWaiter) {
	free := int64(p.content.Limit) - int64(p.content.Permits) - n.permits
	for _, s := range slices.Backward(n.others) {
		switch {
		case s.created > p.created || p.content.Mode == api.Shared && s.want.Mode == api.Shared:
			continue
		case p.content.Mode != api.Counted:
			return []remoteWaiter{*s}
		case free < 0:
			return all
		}
		all = append(all, *s)
		free -= int64(s.want.Permits)
	}
	return all
}

// awaitDeletion waits until one of the keys is deleted. It returns false if it is woken first.
func (b *Backend) awaitDeletion(waiters []remoteWaiter, changed <-chan struct{}) bool {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(b.ctx))
	defer cancel()
	gone := make(chan struct{}, 1)
	for _, p := range waiters {
		deleted := b.client.Watch(ctx, p.key, clientv3.WithRev(p.seen+1), clientv3.WithFilterPut())
		b.machine.Go(func() {
			for r := range deleted {
				if len(r.Events) > 0 || r.Err() != nil { // after an error, the queue is read again
					break
				}
			}
			wait.Wake(gone)
		})
	}
	select {
	case <-gone:
		return b.ctx.Err() == nil
	case <-changed:
		return false
	case <-b.ctx.Done():
		return false
	}
}

// handOver releases the keys that have left a name's queue in the state machine, which grants a if
// nothing blocks it.
func (b *Backend) handOver(a *acquire, of string) {
	p := a.keyFor(of)
	r, err := b.write(a.session, change{
		conditions: []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(p.key), "=", p.created)},
		// The write draws the token.
		do: []clientv3.Op{clientv3.OpPut(p.key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease()),
			b.opReadQueue(of)},
		otherwise: []clientv3.Op{b.opReadQueue(of)},
	})
	if err != nil {
		b.check(a.session, err)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.ended > 0 || !r.Succeeded { // a stopped waiting, or another client deleted its key
		if p.ended == 0 {
			b.lose(a.session)
		}
		return
	}
	q := b.seenQueue(of, r.Header.Revision, r.Responses[1].GetResponseRange().Kvs)
	tokens := []api.Token{api.Token(r.Header.Revision)}
	b.withTokens(tokens, func() { _ = b.compare(&q, 0, true) }) // adds no keys, so it cannot fail
	b.flush()
}
