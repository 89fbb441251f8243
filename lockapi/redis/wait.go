package redis

import (
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// pollAfter is the minimum poll interval of an active waiter; the maximum is twice that.
// Polling keeps the queue position, and detects expired keys, lost messages and releases by clients
// that do not publish. Only tests change it.
var pollAfter = 500 * time.Millisecond

// wait tries to take a's names whenever one may have become free, until a is granted or ends.
func (b *Backend) wait(a *acquire) {
	if len(b.masters) == 1 { // even without handoffs, this channel shows where the subscription is
		b.listen.Do(func() { b.subscriptions[0].follow(b.own(), 1) })
	}
	if a.waiting != waitsInQueue {
		for _, n := range b.subscriptions {
			for _, w := range a.wants {
				n.follow(w.Name, 1)
				defer n.follow(w.Name, -1)
			}
		}
	}
	select {
	case <-a.active:
	case <-a.over:
	case <-b.ctx.Done():
	}
	if !b.hasPosition(a) {
		a.wakeUp() // they may have been released by now
	}
	failures := 0
	for {
		poll := time.NewTimer(pollAfter + rand.N(pollAfter))
		select {
		case <-a.wake:
		case <-poll.C:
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

func (a *acquire) wakeUp() { wait.Wake(a.wake) }
