package redis

import (
	"slices"

	"github.com/lockd-io/lockd/internal/wait"
)

// leave exits a's holds and releases in Redis those that no other acquire has entered, which it
// returns. b.mu is held.
func (b *Backend) leave(a *acquire) (ended []*localHold) {
	for _, h := range a.entered {
		if h == nil {
			continue // its request is still in flight
		}
		h.count--
		if h.count > 0 {
			continue
		}
		h.left = max(0, h.least-b.now())
		b.expectVerdict(h)
		ended = append(ended, h)
		delete(a.session.holds, h)
		n := b.names[h.want.Name]
		n.holds = slices.DeleteFunc(n.holds, func(other *localHold) bool { return other == h })
	}
	a.entered = nil
	b.releaseLater(ended)
	return ended
}

// withdraw makes a, which will not be granted, leave its holds without waiting for its request. Its
// owner holds x, abandons an acquire of x and y, and releases x: x must then be free. b.mu is held.
func (b *Backend) withdraw(a *acquire) {
	a.unwanted = true
	b.leave(a)
}

// keep records that a's names stay held until its MinHold expires, although its grant has ended.
func (a *acquire) keep() {
	for _, h := range a.entered {
		h.least = max(h.least, a.least)
	}
}

// extendKeys makes the keys of a, which holds all its names, last for its MinHold from now, even if
// the process dies.
func (b *Backend) extendKeys(a *acquire) error {
	b.mu.Lock()
	holds := slices.Clone(a.entered)
	b.mu.Unlock()
	if a.minHold == 0 || len(holds) == 0 {
		return nil
	}
	lost, err := b.masters.renew(b.ctx, holds, max(a.minHold, a.session.life)) // it might restore a key
	b.note(workRenew, err)
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(lost) > 0 {
		b.lose(a.session, lost)
	}
	if err != nil {
		b.leave(a)
	}
	b.flush()
	return err
}

// releaseLater queues holds for release in Redis. Until that completes, this process does not
// request their names. b.mu is held.
func (b *Backend) releaseLater(holds []*localHold) {
	for _, h := range holds {
		if b.returned == nil {
			b.returned = make(chan struct{})
		}
		if h.session != nil {
			h.session.returning++
		}
		if h.findings == nil { // otherwise a late handoff message would start a second release
			delete(b.positions, h.id)
		}
		b.nameOf(h.want.Name).returning = b.returned
		b.returning = append(b.returning, h)
	}
}

// flush sends the releases that releaseLater has queued. It returns a channel that is closed when
// Redis has responded, or nil if there were none. b.mu is held.
func (b *Backend) flush() <-chan struct{} {
	holds := b.returning
	done := b.returned
	if done == nil || b.ctx.Err() != nil {
		return nil
	}
	b.returning = nil
	b.returned = nil
	confirm := b.withdrawn.Send(&b.readers)
	b.machine.Go(func() {
		if !b.releaseAll(holds) {
			return
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, h := range holds {
			if n := b.names[h.want.Name]; n != nil && n.returning == done { // otherwise a later release is pending
				n.returning = nil
			}
			if h.findings != nil {
				delete(b.positions, h.id)
			}
			b.wake(h.want.Name)
			b.tidy(h.want.Name)
		}
		confirm()
		for _, h := range holds {
			if h.session != nil {
				b.countReleased(h.session)
			}
		}
		close(done)
	})
	return done
}

// releaseAll retries a release until Redis confirms it. It returns false if the backend is closed
// first. The keys may expire meanwhile and go to another holder, which is safe because a release
// compares ids.
func (b *Backend) releaseAll(holds []*localHold) bool {
	for n := 0; ; n++ {
		err := b.masters.release(b.ctx, holds)
		for _, h := range holds {
			b.note(workRelease(h.want.Name), err)
		}
		if err == nil || !wait.For(b.ctx, nil, backoff(n)) {
			return err == nil
		}
	}
}
