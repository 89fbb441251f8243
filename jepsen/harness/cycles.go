package harness

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// Together calls f for 0 to n-1 at the same time, and returns one of the errors, since they are mostly the same.
func Together(n int, f func(i int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = f(i) })
	}
	running.Wait()
	return cmp.Or(errs...)
}

// A Counter counts the cycles of all clients.
type Counter struct {
	done atomic.Int64
	over atomic.Bool
}

// Done counts a cycle.
func (c *Counter) Done() { c.done.Add(1) }

// Continue reports whether a client goes on with another cycle.
func (c *Counter) Continue() bool { return !c.over.Load() }

// await waits until there are n cycles. If there never are, the clients end with an error.
func (c *Counter) await(n int64) {
	for c.Continue() && c.done.Load() < n {
		time.Sleep(time.Millisecond)
	}
}

// Cycles returns the cycles a second of some clients, each of which calls Done after a cycle until Continue is false. It begins to
// count when there are as many cycles as clients, so that they have connected, and ends after the duration, but not before there are as many again,
// however busy the machine is. If any client fails, the others end early.
func Cycles(clients int, duration time.Duration, client func(i int, cycles *Counter) error) (rate float64, err error) {
	var c Counter
	measured := make(chan float64, 1)
	go func() {
		c.await(int64(clients))
		before, began := c.done.Load(), time.Now()
		time.Sleep(duration)
		c.await(before + int64(clients))
		measured <- float64(c.done.Load()-before) / time.Since(began).Seconds()
		c.over.Store(true)
	}()
	err = Together(clients, func(i int) error {
		err := client(i, &c)
		if err != nil {
			c.over.Store(true)
		}
		return err
	})
	return <-measured, err
}
