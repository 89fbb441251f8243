package etcd

import (
	"errors"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Suppose s1 holds a, s2 waits for a and b at once, and s1 then requests b. s2's key heads b's
// queue, where other processes cannot tell it from a holder's, so both would wait forever.
//
// A waiting set therefore keeps no key after the first name that it lacks, in the order of the
// names. Once that name is available, it queues for the later ones again. To other requests, it is
// a program that takes its locks one at a time in that order: it neither deadlocks with such
// programs nor starves.

// keepOrder makes the sets among these waiters leave or rejoin the queues of their later names.
// b.mu is held.
func (b *Backend) keepOrder(waiters ...*acquire) {
	changed := false
	for _, a := range waiters {
		if len(a.keys) < 2 || a.rejoining || !b.machine.State.IsWaiting(&a.command) {
			continue
		}
		keys := slices.SortedFunc(slices.Values(a.keys), func(p, q *queueKey) int { return strings.Compare(p.name, q.name) })
		first := slices.IndexFunc(keys, func(p *queueKey) bool {
			return p.ended > 0 || b.machine.State.Lacks(&a.command, p.name)
		})
		switch {
		case first < 0: // the next entry grants it
		case keys[first].ended > 0:
			a.rejoining = true
			b.machine.Go(func() { b.rejoin(a, keys[first:]) })
		default:
			changed = b.stepAside(a, keys[first+1:]) || changed
		}
	}
	if changed {
		b.apply(nil)
	}
}

// stepAside takes a set out of these keys' queues, and reports whether it was in any. b.mu is held.
func (b *Backend) stepAside(a *acquire, keys []*queueKey) (changed bool) {
	for _, p := range keys {
		if p.ended == 0 {
			b.machine.State.StepAside(&a.command, p.name)
			b.unqueue(a, p)
			b.abandon(p)
			changed = true
		}
	}
	return changed
}

// rejoin replaces the keys that a set has given up. It retries until the set no longer waits.
func (b *Backend) rejoin(a *acquire, left []*queueKey) {
	rest := &acquire{session: a.session, command: a.command, rejoining: true}
	rest.command.Specs = nil
	for _, p := range left {
		rest.command.Specs = append(rest.command.Specs, p.content.want(p.name))
	}
	for n := 0; ; n++ {
		err := b.tryRejoin(a, rest)
		b.check(a.session, err)
		if err == nil || errors.Is(err, errGone) || !wait.For(b.ctx, nil, backend.PauseAfter(err, n)) {
			return
		}
	}
}

// tryRejoin creates the keys for rest, which stands for a's later names, and gives them to a.
func (b *Backend) tryRejoin(a, rest *acquire) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.machine.State.IsWaiting(&a.command) {
		return nil
	}
	l := b.enqueue(rest.command.Specs)
	defer b.flush()
	defer b.unlatch(l)
	rest.keys = b.newQueueKeys(a.session, &rest.command)
	b.mu.Unlock()
	l.await()
	taken, err := b.take(rest)
	b.mu.Lock()
	if err == nil {
		err = b.compareAll(rest, &taken)
	}
	if err != nil || !b.machine.State.IsWaiting(&a.command) {
		b.abandon(rest.keys...)
		return err
	}
	for _, p := range rest.keys {
		a.keys[slices.Index(a.keys, a.keyFor(p.name))] = p
		b.machine.State.Rejoin(&a.command, p.name)
		b.queue(a, p.name)
	}
	a.rejoining = false
	b.withTokens(taken.tokens, func() { b.apply(nil) })
	b.keepOrder(a)
	return nil
}
