package async

import (
	"sync"
	"time"
)

const (
	// waitMax bounds how long Timers keep an ended session in memory, since calls cannot be
	// canceled.
	waitMax = 5 * time.Second
	// lateMax is how much later than requested a shared timer may fire. It covers the time between
	// two readings of the clock.
	lateMax = time.Millisecond
)

// Timers call the functions that are due at the same time from one timer and one goroutine. The
// zero value is ready to use.
type Timers struct {
	mu  sync.Mutex // guards due and its batches
	due map[time.Duration]*batch
}

type batch struct {
	fires time.Time
	calls []func()
}

// At calls f when the caller's clock, which shows now, reaches at, or sooner. f must not block. If
// At returns false, it has done nothing, and the caller needs a timer of its own.
func (t *Timers) At(at, now time.Duration, f func()) bool {
	wait := at - now
	if wait <= 0 || wait > waitMax {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.due == nil {
		t.due = make(map[time.Duration]*batch)
	}
	switch b := t.due[at]; {
	case b == nil:
		t.due[at] = &batch{fires: time.Now().Add(wait), calls: []func(){f}}
		time.AfterFunc(wait, func() { t.fire(at) })
	case time.Until(b.fires) > wait+lateMax: // the timer stopped while the host slept
		return false
	default:
		b.calls = append(b.calls, f)
	}
	return true
}

func (t *Timers) fire(at time.Duration) {
	t.mu.Lock()
	calls := t.due[at].calls
	delete(t.due, at)
	t.mu.Unlock()
	for _, f := range calls {
		f()
	}
}
