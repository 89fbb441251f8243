package redis

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// A localHold is a local owner's hold of a name in Redis. Each semaphore acquire has its own.
type localHold struct {
	want    api.LockSpec
	id      string   // in Redis
	session *session // nil if a close need not wait for its release
	owner   string
	token   api.Token
	count   int // acquires that have entered it
	since   api.Instant
	renewed time.Duration // a time before the key was last set or renewed
	least   time.Duration // when the last MinHold of its ended grants expires
	left    time.Duration // MinHold remaining at the last release; the name stays locked that long
	silent  bool          // its release wakes no waiter
	// findings has an element per server, once the hold has ended: see verdict.go.
	findings []atomic.Uint32
}

// A name is this process's state for a lock. It is dropped when idle.
type name struct {
	// asking is closed when the in-flight acquire completes, and returning when the last release
	// does. Other acquires wait for both, so that a release cannot race with the next acquire and
	// hundreds of goroutines do not send the same request.
	asking, returning chan struct{}
	holds             []*localHold
	refused           refused
	queued            *acquire // represents this process in the Redis queue
	waits             map[ownerID][]*acquire
	active            []*acquire // the waiters that ask Redis: see line.go
}

// A refused is a spec that was busy at the last request to Redis.
type refused struct {
	want api.LockSpec
	at   time.Duration // a time before that request
}

// nameOf returns the state of a name, creating it if needed. b.mu is held.
func (b *Backend) nameOf(of string) *name {
	n := b.names[of]
	if n == nil {
		n = &name{}
		b.names[of] = n
	}
	return n
}

// tidy forgets a name if it is idle.
func (b *Backend) tidy(of string) {
	if n := b.names[of]; n != nil && n.asking == nil && n.returning == nil && n.queued == nil &&
		len(n.holds)+len(n.waits) == 0 {
		delete(b.names, of)
	}
}

// admits checks one of a's specs against local state. It returns the owner's existing hold, or a
// refusal. If both are zero, Redis must decide.
func (n *name) admits(a *acquire, w *api.LockSpec, began time.Duration) (own *localHold, refusal api.Result) {
	others := false
	for _, h := range n.holds {
		switch {
		case h.want.Kind != api.KindLock || w.Kind != api.KindLock:
		case h.session != a.session || h.owner != a.owner:
			// A writer behind readers needs its position in Redis, to hold back new ones.
			//fault:redis-writer-waits-unseen && a.waiting != waitsInQueue -> && true
			others = others || h.want.Mode == api.Exclusive || w.Mode == api.Exclusive && a.waiting != waitsInQueue
		case h.want.Mode != w.Mode:
			return nil, api.Result{Status: api.StatusModeConflict}
		case h.count >= api.ReentryMax:
			return nil, api.OverLimit(api.LimitReentry, uint64(h.count+1))
		default:
			return h, api.Result{}
		}
	}
	busy := n.refused.want == *w && n.refused.at > began
	if a.waiting == waitsInQueue { // another acquire is queued for this process, and the name was not handed to a
		busy = n.queued != nil && n.queued != a && !a.position.handedOff()
	}
	if others || busy {
		return nil, api.Result{Status: api.StatusBusy}
	}
	return nil, api.Result{}
}

// take enters all of a's names or none, acquiring in Redis those that its owner does not hold yet.
// If it is refused, a.entered is nil and a.refusal says why. An error means that Redis did not
// respond.
func (b *Backend) take(a *acquire) error {
	began := b.now()
	var timeout <-chan time.Time
	for {
		b.mu.Lock()
		missing, busy := b.enter(a, began)
		b.mu.Unlock()
		if busy == nil {
			var err error
			if len(missing) > 0 {
				err = b.acquireMissing(a, missing)
			} else if a.claim.Kind == lasting.MinHold {
				err = b.judgeReentry(a)
			}
			if err != nil {
				return err
			}
			return b.extendKeys(a)
		}
		if timeout == nil {
			timeout = time.After(callTimeout)
		}
		select {
		case <-busy:
		case <-a.over:
			return nil
		case <-b.ctx.Done():
			return backend.ErrClosed
		case <-timeout:
			return context.DeadlineExceeded
		}
	}
}

// judgeReentry returns why the servers must not keep the min hold of an acquire that sends them no
// request, or nil.
func (b *Backend) judgeReentry(a *acquire) error {
	err := b.masters.mayGrant(b.ctx, a.wants[0].Name, a.claim)
	if err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.leave(a)
	}
	return err
}

// enter enters the names that a's owner holds and reserves the missing ones for a request. It
// changes nothing if a is refused or must wait for another request. b.mu is held.
func (b *Backend) enter(a *acquire, began time.Duration) (missing []api.LockSpec, busy <-chan struct{}) {
	if b.sessions[a.session.id] == nil || a.unwanted {
		return nil, nil // the state machine will report why
	}
	ahead := b.aheadOf(a)
	if ahead != nil && a.waiting != waitsNever {
		a.refuse(0, api.Result{Status: api.StatusBusy})
		return nil, nil
	}
	entered := make([]*localHold, len(a.wants))
	for i := range a.wants {
		w := &a.wants[i]
		if n := b.names[w.Name]; n != nil {
			switch {
			case n.asking != nil:
				return nil, n.asking
			case n.returning != nil:
				return nil, n.returning
			}
			own, refusal := n.admits(a, w, began)
			if refusal.Status != 0 {
				a.refuse(i, refusal)
				return nil, nil
			}
			entered[i] = own
		}
		if entered[i] == nil {
			missing = append(missing, *w)
		}
	}
	// Redis would let a try overtake a waiter without a position. But if that waiter's requests
	// fail, the lock might stay free, and a refusal would hide the outage.
	if ahead != nil && ahead.waiting == waitsInQueue && ahead.position.id == "" && !ahead.failed {
		a.refuse(0, api.Result{Status: api.StatusBusy})
		return nil, nil
	}
	reserved := make(chan struct{})
	for i, h := range entered {
		if h != nil {
			h.count++
		} else {
			b.nameOf(a.wants[i].Name).asking = reserved
		}
	}
	a.entered = entered
	if len(missing) == 0 {
		b.leaveQueue(a)
		a.stamp()
	}
	return missing, nil
}

// acquireMissing acquires the missing names, which enter has reserved.
func (b *Backend) acquireMissing(a *acquire, missing []api.LockSpec) error {
	id, sent, taken, err := b.request(a, missing)
	for i := range missing {
		b.note(workAcquire(missing[i].Name), err)
	}
	b.noteForeign(a, missing, &taken)
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.names[missing[0].Name].asking)
	for i := range missing {
		b.names[missing[i].Name].asking = nil
	}
	a.failed = err != nil
	a.rejected = denied(err) || isMistake(err) ||
		taken.refusal.Status != 0 && taken.refusal.Status != api.StatusBusy
	if refusal := taken.refusal; refusal.Status != 0 {
		blamed, _ := refusal.Blamed()
		want := missing[blamed]
		if taken.reason != reasonWriter {
			b.names[want.Name].refused = refused{want, sent}
		}
		for i := range a.wants {
			if a.wants[i].Name == want.Name {
				a.refuse(i, refusal)
			}
		}
		b.leave(a)
		b.recordPosition(a, id, sent, &taken)
	} else {
		b.clearPosition(a)
		var got []*localHold
		for i := range missing {
			got = append(got, &localHold{
				want: missing[i], id: id, owner: a.owner, count: 1, since: b.machine.State.Now(), renewed: sent,
			})
		}
		switch {
		case b.handToHeir(a, id, sent, &taken):
			b.leave(a)
		case denied(err): // a release would be denied too
			delete(b.positions, id)
			b.leave(a)
		case err != nil || b.sessions[a.session.id] == nil || a.entered == nil || a.isOver():
			// The keys might be set, but are not needed. If a has ended meanwhile, leaveQueue might
			// even have deleted its key, so there must be no hold that its owner could reenter.
			b.releaseLater(got)
			b.leave(a)
		default:
			for i, h := range got {
				h.token = taken.tokens[i]
				h.session = a.session
				a.session.add(h)
				b.addHold(h)
			}
			a.fill(got)
		}
	}
	b.flush()
	for i := range missing {
		b.tidy(missing[i].Name)
	}
	return err
}

// fill inserts the missing holds, in order, into the gaps of a.entered.
func (a *acquire) fill(missing []*localHold) {
	for i := range a.entered {
		if a.entered[i] == nil {
			a.entered[i], missing = missing[0], missing[1:]
		}
	}
	a.stamp()
}
