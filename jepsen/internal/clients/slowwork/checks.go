package main

import (
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const checkInterval = 200 * time.Millisecond

// checks records a grant's checks. They need a goroutine of their own: an outage blocks the reads,
// and the grant is often valid again before those return.
type checks struct {
	grant *clientdriver.Grant

	mu                    sync.Mutex // guards the fields below; held during a check, to order them
	valid, failed, passed int64      // see history.Work
	isClosing             bool       // Python's driver then passes every check
	err                   error
}

// repeat checks the grant until stop is called.
func (c *checks) repeat(ctx context.Context) (stop func()) {
	running, cancel := context.WithCancel(ctx)
	var checking sync.WaitGroup
	checking.Go(func() {
		for wait.For(running, nil, checkInterval) {
			c.check(ctx)
		}
	})
	return func() {
		cancel()
		checking.Wait()
	}
}

// check checks the grant, and reports whether all checks so far have passed.
func (c *checks) check(ctx context.Context) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := history.HostClock()
	valid, err := c.grant.Check(ctx)
	switch {
	case err != nil:
		c.err = err
	case c.failed != 0:
	case valid:
		c.valid = began
	default:
		c.failed = history.HostClock()
	}
	if valid && !c.isClosing {
		c.passed = began
	}
	return valid && c.failed == 0
}

func (c *checks) beginClose() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isClosing = true
}

// copyTo records the checks so far in w. It returns an error if the driver has reported one.
func (c *checks) copyTo(w *history.Work) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Valid, w.Failed, w.Passed = c.valid, c.failed, c.passed
	return c.err
}
