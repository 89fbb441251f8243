package script

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// An account limits how long an identity's scripts make other clients wait. They can do so in three
// places. Each has a penalty that moves the scripts elsewhere while a budget is overdrawn, and no
// budget depends on another.
type account struct {
	mu sync.Mutex // guards all fields except the penalties

	// In a shared worker.
	shared     budget
	sharedLong budget  // a smaller one, for long scripts and workers' exits
	isolated   penalty // the identity shares no worker with well-behaved ones

	// In the lanes of solo scripts.
	solo    budget
	demoted penalty // its scripts start in the long lane

	// In a key queue.
	queuedLong budget  // short scripts are free
	unqueued   penalty // its scripts bypass the queues

	charged time.Time // when a script last finished
}

// charge charges for a script that has run.
func (a *account) charge(c *Call, took time.Duration, alone bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.charged = now
	long := c.Earlier+took > shortMax // a transaction's scripts count together
	if alone {
		a.demoted.extend(now, a.solo.spend(now, took, aloneMax))
	} else {
		a.isolated.extend(now, a.shared.spend(now, took, sharedMax))
		if long {
			a.isolated.extend(now, a.sharedLong.spend(now, took, longMax))
		}
	}
	if long && c.Queued {
		a.unqueued.extend(now, a.queuedLong.spend(now, took, longMax))
	}
}

// chargeExit charges for a shared worker that exited, for any reason, while running the identity's
// script. The charge is small because the script might not be at fault.
func (a *account) chargeExit() {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.isolated.extend(now, a.sharedLong.spend(now, exitCost, longMax))
}

// isIdle reports whether the account can be forgotten. Only isolation can outlast the budgets'
// refill; see Runner.markSlow.
func (a *account) isIdle(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return now.Sub(a.charged) > refillTime && !a.isolated.isActive()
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
		maps.DeleteFunc(r.accounts, func(_ string, a *account) bool { return a.isIdle(now) })
	}
	a = new(account)
	r.accounts[identity] = a
	return a
}

// A Client holds the state of a connection that sends scripts. The zero value is valid.
type Client struct {
	slow    penalty                 // its scripts run solo
	account atomic.Pointer[account] // its identity's account, set by its first script
}

// IsSlow reports whether one of the client's scripts has recently exceeded a limit.
func (c *Client) IsSlow() bool { return c.slow.isActive() }

// MayQueue reports whether the client's scripts may enter key queues, where other commands wait for
// them.
func (c *Client) MayQueue() bool {
	a := c.account.Load()
	return !c.IsSlow() && (a == nil || !a.unqueued.isActive())
}
