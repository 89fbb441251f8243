package script

import (
	"sync"
	"sync/atomic"
	"time"
)

// An account tracks the time that an identity's scripts have made other clients wait. Its budgets
// refill continuously.
type account struct {
	isolatedUntil atomic.Int64 // Unix nanoseconds; until then it shares no worker with other identities
	unqueuedUntil atomic.Int64 // until then its scripts bypass the key queues
	longUntil     atomic.Int64 // until then its solo scripts start in the long lane

	mu     sync.Mutex // guards the fields below
	all    budget
	long   budget // for scripts longer than shortMax
	queued budget // for scripts longer than shortMax that block a key queue
	alone  budget // for solo scripts, which count toward neither all nor long

	warned time.Time // when a stopped script was last logged
}

// A budget is a leaky bucket of time per minute.
type budget struct {
	spent time.Duration
	at    time.Time
}

// spend charges took and returns how long the budget stays exhausted, at most a minute.
func (b *budget) spend(now time.Time, took, perMinute time.Duration) time.Duration {
	share := time.Minute / perMinute
	b.spent = min(max(b.spent-now.Sub(b.at)/share, 0)+took, 2*perMinute)
	b.at = now
	return (b.spent - perMinute) * share
}

// charge charges for a script that has run. Earlier scripts in the same transaction also count
// toward shortMax.
func (a *account) charge(c *Call, took time.Duration, alone bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, shared := time.Now(), took
	if alone {
		shared = 0
		extend(&a.longUntil, now, a.alone.spend(now, took, aloneMax))
	}
	extend(&a.isolatedUntil, now, a.all.spend(now, shared, sharedMax))
	if c.Earlier+took <= shortMax {
		return
	}
	extend(&a.isolatedUntil, now, a.long.spend(now, shared, longMax))
	if c.Queued {
		extend(&a.unqueuedUntil, now, a.queued.spend(now, took, longMax))
	}
}

// chargeExit charges for a shared worker that exited, for any reason, while running the identity's
// script. The charge is small because the script might not be at fault.
func (a *account) chargeExit() {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	extend(&a.isolatedUntil, now, a.long.spend(now, exitCost, longMax))
}

// mayWarn reports whether a stopped script may be logged now, and if so, counts it as logged.
func (a *account) mayWarn() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.warned) < warnInterval {
		return false
	}
	a.warned = time.Now()
	return true
}

func extend(until *atomic.Int64, now time.Time, d time.Duration) {
	end := now.Add(d).UnixNano()
	for old := until.Load(); d > 0 && end > old; old = until.Load() {
		if until.CompareAndSwap(old, end) {
			return
		}
	}
}

func isBefore(until *atomic.Int64) bool {
	end := until.Load()
	return end != 0 && time.Now().UnixNano() < end
}

// accountOf returns the account of an identity.
func (r *Runner) accountOf(identity string) *account {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.accounts[identity]
	if a != nil {
		return a
	}
	if now := time.Now(); now.Sub(r.swept) > time.Minute {
		r.swept = now
		for name, a := range r.accounts {
			a.mu.Lock()
			if now.Sub(a.all.at) > 2*time.Minute && !isBefore(&a.isolatedUntil) {
				delete(r.accounts, name)
			}
			a.mu.Unlock()
		}
	}
	a = new(account)
	r.accounts[identity] = a
	return a
}

// A Client holds the state of a connection that sends scripts. The zero value is valid.
type Client struct {
	slowUntil atomic.Int64            // Unix nanoseconds
	account   atomic.Pointer[account] // its identity's account, set by its first script
}

// IsSlow reports whether one of the client's scripts has recently exceeded a limit.
func (c *Client) IsSlow() bool { return isBefore(&c.slowUntil) }

// MayQueue reports whether the client's scripts may enter key queues, where other commands wait for
// them.
func (c *Client) MayQueue() bool {
	a := c.account.Load()
	return !c.IsSlow() && (a == nil || !isBefore(&a.unqueuedUntil))
}
