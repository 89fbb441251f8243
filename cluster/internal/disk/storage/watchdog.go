package storage

import (
	"sync"
	"time"
)

const (
	// watchdogTicks is the number of ticks in a watchdog's timeout.
	watchdogTicks = stallTicks * hangFactor
	// stallTicks is the number of ticks in the write timeout.
	stallTicks = 3
)

// A watchdog calls onExpire if an operation exceeds a timeout. It counts short ticks instead of
// using one long timer, which would fire as soon as a paused process resumes, even though the disk
// is healthy. A pause costs at most one tick.
type watchdog struct {
	interval time.Duration // between ticks
	began    time.Time
	onExpire func()

	mu      sync.Mutex // guards the fields below
	timer   *time.Timer
	ticks   int32
	longest int32 // the most ticks reached before a restart
	stopped bool
}

// startWatchdog calls onExpire on its own goroutine after timeout, unless stop is called first.
func startWatchdog(timeout time.Duration, onExpire func()) *watchdog {
	w := &watchdog{interval: timeout / watchdogTicks, began: time.Now(), onExpire: onExpire}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(w.interval, w.tick)
	return w
}

func (w *watchdog) tick() {
	w.mu.Lock()
	w.ticks++
	late := !w.stopped && w.ticks == watchdogTicks
	if !w.stopped && !late {
		w.timer.Reset(w.interval)
	}
	w.mu.Unlock()
	if late {
		w.onExpire()
	}
}

// restart resets the timeout because the operation has made progress.
func (w *watchdog) restart() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ticks < watchdogTicks {
		w.longest, w.ticks = max(w.longest, w.ticks), 0
	}
}

// waited returns the ticks since the operation last made progress.
func (w *watchdog) waited() int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ticks
}

// stop stops the watchdog and returns the ticks of the longest step. onExpire might already be
// running.
func (w *watchdog) stop() int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true // also stops a tick that is waiting for mu
	w.timer.Stop()
	return max(w.longest, w.ticks)
}
