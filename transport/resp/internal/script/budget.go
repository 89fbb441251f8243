package script

import (
	"sync/atomic"
	"time"
)

// A budget is a leaky bucket of time per minute. The zero value has nothing spent.
type budget struct {
	spent time.Duration // at most two minutes' worth
	at    time.Time
}

// refillTime is the longest that an unused budget takes to refill completely.
const refillTime = 2 * time.Minute

// spend charges took and returns how long the budget stays overdrawn: at most a minute, and zero or
// less if it is not.
func (b *budget) spend(now time.Time, took, perMinute time.Duration) time.Duration {
	share := time.Minute / perMinute
	b.spent = min(max(b.spent-now.Sub(b.at)/share, 0)+took, 2*perMinute)
	b.at = now
	return (b.spent - perMinute) * share
}

// A penalty is a restriction that expires. It is safe for concurrent use.
type penalty struct {
	until atomic.Int64 // Unix nanoseconds; 0 if it was never imposed
}

// extend makes the penalty last at least d from now, if d is positive.
func (p *penalty) extend(now time.Time, d time.Duration) {
	end := now.Add(d).UnixNano()
	for old := p.until.Load(); d > 0 && end > old; old = p.until.Load() {
		if p.until.CompareAndSwap(old, end) {
			return
		}
	}
}

func (p *penalty) isActive() bool {
	end := p.until.Load()
	return end != 0 && time.Now().UnixNano() < end
}
