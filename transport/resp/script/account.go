package script

import (
	"sync"
	"sync/atomic"
	"time"
)

// An account has the time that scripts of an identity have taken while others had to wait. Part of it comes
// back all the time.
type account struct {
	apartUntil atomic.Int64 // Unix time in nanoseconds: its scripts share no worker with those of other identities
	placeless  atomic.Int64 // until then they keep no other client from a key
	longUntil  atomic.Int64 // those that run alone begin in the second lane

	mu     sync.Mutex // guards the fields below
	all    budget
	long   budget // of scripts that take more than shortMax
	queued budget // of scripts that take more than shortMax while others wait for their keys
	alone  budget // of scripts that run alone, which counts for neither all nor long

	warned time.Time // when the log last reported a stopped script
}

// A budget is a time that may be spent per minute.
type budget struct {
	spent time.Duration
	at    time.Time
}

// spend returns for how long the budget is exhausted. That is a minute at most.
func (b *budget) spend(now time.Time, took, perMinute time.Duration) time.Duration {
	share := time.Minute / perMinute
	b.spent = min(max(b.spent-now.Sub(b.at)/share, 0)+took, 2*perMinute)
	b.at = now
	return (b.spent - perMinute) * share
}

// charge is called when a script has run. Those before it in the same transaction count for shortMax, too.
func (a *account) charge(c *Call, took time.Duration, alone bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, shared := time.Now(), took
	if alone {
		shared = 0
		extend(&a.longUntil, now, a.alone.spend(now, took, aloneMax))
	}
	extend(&a.apartUntil, now, a.all.spend(now, shared, sharedMax))
	if c.Earlier+took <= shortMax {
		return
	}
	extend(&a.apartUntil, now, a.long.spend(now, shared, longMax))
	if c.Queued {
		extend(&a.placeless, now, a.queued.spend(now, took, longMax))
	}
}

// chargeEnd is called when a worker has ended, for whatever reason, while it ran a script of the identity next
// to those of others. It costs the identity little if that was not due to the script.
func (a *account) chargeEnd() {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	extend(&a.apartUntil, now, a.long.spend(now, endCost, longMax))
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
			if now.Sub(a.all.at) > 2*time.Minute && !isBefore(&a.apartUntil) {
				delete(r.accounts, name)
			}
			a.mu.Unlock()
		}
	}
	a = new(account)
	r.accounts[identity] = a
	return a
}

// A Client is a connection that sends scripts. The zero value is valid.
type Client struct {
	slowUntil atomic.Int64            // Unix time in nanoseconds
	account   atomic.Pointer[account] // of its identity, after its first script
}

// IsSlow reports whether a script of the client has exceeded a limit in the last minutes.
func (c *Client) IsSlow() bool { return isBefore(&c.slowUntil) }

// KeepsPlace reports whether others wait for the client's scripts if they use the same keys.
func (c *Client) KeepsPlace() bool {
	a := c.account.Load()
	return !c.IsSlow() && (a == nil || !isBefore(&a.placeless))
}
