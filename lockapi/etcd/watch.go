package etcd

import (
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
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

// unqueue removes a from the waiters for p's name, unless it has stepped aside there.
func (b *Backend) unqueue(a *acquire, p *queueKey) {
	if p.ended > 0 {
		return
	}
	n := b.nameOf(p.name)
	n.waits = slices.DeleteFunc(n.waits, func(other *acquire) bool { return other == a })
	n.wake()
}

// watch performs handoffs of a name as long as it has local waiters.
func (b *Backend) watch(of string, n *name) {
	for failures := 0; ; {
		b.mu.Lock()
		b.keepOrder(slices.Clone(n.waits)...)
		b.flush()
		first := b.firstWaiter(n)
		if len(n.waits) == 0 || b.ctx.Err() != nil {
			n.watched = false
			b.tidy(of)
			b.flush()
			b.mu.Unlock()
			return
		}
		var ahead []remoteWaiter
		var foreign error
		if first != nil {
			ahead, foreign = n.blockersOf(first), b.foreignAhead(n, first)
		}
		b.mu.Unlock()
		if !b.awaitBlockers(of, ahead, foreign, n.wakeup) {
			continue
		}
		if err := b.handOver(first); err == nil {
			failures = 0
		} else if !errors.Is(err, errAbandoned) {
			wait.For(b.ctx, nil, backend.PauseAfter(err, failures))
			failures++
		}
	}
}

// firstWaiter returns the key of the first waiter whose owner does not hold the name. No later
// waiter can be granted before it. b.mu is held.
func (b *Backend) firstWaiter(n *name) *queueKey {
	for _, a := range n.waits {
		if !b.reenters(&api.Command{
			Session: a.session.id, Owner: a.command.Owner, Specs: []api.LockSpec{a.keyFor(n.of).content.want(n.of)},
		}) {
			return a.keyFor(n.of)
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

// awaitBlockers waits until one of the keys is deleted. It returns false if it is woken first.
// foreign, if not nil, is for the error of a wait that ends meanwhile.
func (b *Backend) awaitBlockers(of string, waiters []remoteWaiter, foreign error, changed <-chan struct{}) bool {
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	gone := make(chan struct{}, 1)
	for _, p := range waiters {
		b.machine.Go(func() {
			if b.awaitDeletion(ctx, workAwait(of), p.watchedKey) {
				wait.Wake(gone)
			}
		})
	}
	var again <-chan time.Time
	if foreign != nil {
		again = time.Tick(foreignNoteInterval)
	}
	for {
		b.trouble.Note(workForeign(of), foreign)
		select {
		case <-again:
		case <-gone:
			b.trouble.Note(workForeign(of), nil)
			return b.ctx.Err() == nil
		case <-changed:
			return false
		case <-b.ctx.Done():
			return false
		}
	}
}

// handOver releases the keys that have left a name's queue in the state machine, which grants p's
// waiter if nothing blocks it.
func (b *Backend) handOver(p *queueKey) error {
	of := p.name
	r, err := b.write(p.session, change{
		work: workHandOver(of), waiter: p,
		conditions: p.exists(),
		// The write draws the token.
		do: []clientv3.Op{clientv3.OpPut(p.key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease()),
			b.opReadQueue(of)},
		otherwise: []clientv3.Op{b.opReadQueue(of)},
	})
	if err != nil {
		b.check(p.session, err)
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.ended > 0 || !r.Succeeded { // its waiter has left, or another client deleted its key
		if p.ended == 0 {
			b.lose(p.session)
		}
		return nil
	}
	q := b.seenQueue(of, r.Header.Revision, r.Responses[1].GetResponseRange().Kvs)
	p.written = r.Header.Revision
	tokens := []api.Token{api.Token(p.written)}
	b.withTokens(tokens, func() { _ = b.compare(&q, 0, true) }) // adds no keys, so it cannot fail
	b.flush()
	return nil
}
