package redis

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// pollAfter is the minimum poll interval of a name's first waiter; the maximum is twice that.
// Polling keeps the queue position, and detects expired keys, lost messages and releases by clients
// that do not publish. Only tests change it.
var pollAfter = 500 * time.Millisecond

// queue starts waiting for a's names. b.mu is held.
func (b *Backend) queue(a *acquire) {
	for _, w := range a.wants {
		n := b.nameOf(w.Name)
		n.waits = append(n.waits, a)
	}
	b.machine.Go(func() { b.wait(a) })
}

func (b *Backend) unqueue(a *acquire) {
	for _, w := range a.wants {
		n := b.nameOf(w.Name)
		n.waits = slices.DeleteFunc(n.waits, func(other *acquire) bool { return other == a })
		b.tidy(w.Name)
	}
}

// wait tries to take a's names whenever one may have become free, until a is granted or ends.
func (b *Backend) wait(a *acquire) {
	if a.queues {
		b.listen.Do(func() { b.subscriptions[0].follow(b.own(), 1) })
	} else {
		for _, n := range b.subscriptions {
			for _, w := range a.wants {
				n.follow(w.Name, 1)
				defer n.follow(w.Name, -1)
			}
		}
	}
	if !b.hasPosition(a) {
		a.wakeUp() // they may have been released before the subscription
	}
	failures := 0
	for {
		poll := time.NewTimer(pollAfter + rand.N(pollAfter))
		select {
		case <-a.wake:
		case <-poll.C:
			if !b.hasPosition(a) && !b.isFirst(a) {
				continue
			}
		case <-a.over:
		case <-b.ctx.Done():
		}
		poll.Stop()
		if a.isOver() || b.ctx.Err() != nil {
			return
		}
		switch granted, err := b.tryWaiter(a); {
		case granted:
			return
		case err == nil:
			failures = 0
		default: // the release that follows a failed request wakes a immediately
			wait.For(b.ctx, a.over, backoff(failures))
			failures++
		}
	}
}

// tryWaiter takes a's names, and has the state machine grant it. It returns false if a must retry.
func (b *Backend) tryWaiter(a *acquire) (bool, error) {
	if err := b.take(a); err != nil {
		return false, err
	}
	err := b.lockFresh(b.ctx, a.session.id)
	if err != nil {
		b.mu.Lock()
	}
	defer b.mu.Unlock()
	lost := a.entered == nil
	if err == nil && !lost {
		b.unblock(a)
	}
	if a.grant == 0 {
		b.leave(a)
	}
	b.flush()
	return err == nil && !lost, err
}

func (b *Backend) hasPosition(a *acquire) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return a.position.id != ""
}

// isFirst reports whether no earlier waiter polls for what a needs. One with other specs might stay
// blocked when a is not. So might one with the same names, if a's owner holds some of them.
func (b *Backend) isFirst(a *acquire) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.names[a.wants[0].Name]
	if n == nil {
		return false
	}
	first := slices.IndexFunc(n.waits, func(other *acquire) bool { return slices.Equal(other.wants, a.wants) })
	return first >= 0 && (n.waits[first] == a || b.holdsAny(a))
}

// holdsAny reports whether a's owner holds one of the names that a waits for. b.mu is held.
func (b *Backend) holdsAny(a *acquire) bool {
	return slices.ContainsFunc(a.wants, func(w api.LockSpec) bool {
		n := b.names[w.Name]
		return n != nil &&
			slices.ContainsFunc(n.holds, func(h *hold) bool { return h.session == a.session && h.owner == a.owner })
	})
}

// wake wakes a name's waiters. b.mu is held.
func (b *Backend) wake(name string) {
	if n := b.names[name]; n != nil {
		for _, a := range n.waits {
			a.wakeUp()
		}
	}
}

func (a *acquire) wakeUp() { wait.Wake(a.wake) }
