package blackbox

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/netns"
)

const (
	// updatesPerTTL sets the length of an update. It must fit well within a client's safety margin,
	// which is usually a tenth of the TTL.
	updatesPerTTL = 80
	// startsMax is how often an adapter is started if it never gets to work. It might exit only
	// because the servers are still starting.
	startsMax = 5
)

// A client is an application that uses the lock through its own adapter process. It has one request
// in flight at a time.
type client struct {
	trial   *run
	number  int
	host    *netns.Host // nil if the service has no servers
	env     []string
	rng     *rand.Rand
	log     *os.File
	process *clientdriver.Process
	worked  bool // one of its processes has survived an attempt to get the lock

	contending bool // its current process has; guarded by trial.mu
}

// run contends for the lock until ctx ends, and restarts the adapter whenever it exits. It returns
// an error if the adapter breaks the protocol, or never works.
func (c *client) run(ctx context.Context) (err error) {
	if c.log, err = os.Create(filepath.Join(c.trial.Dir, fmt.Sprintf("client%d.log", c.number))); err != nil {
		return err
	}
	defer c.log.Close()
	for starts := 1; ; starts++ {
		// With its predecessor's name, a process might inherit the lock.
		if err := c.runProcess(ctx, fmt.Sprint("client", c.number+Clients*(starts-1))); err != nil {
			return err
		}
		if !c.worked && starts == startsMax {
			return fmt.Errorf("client %d exited %d times before it got to work: %w", c.number, starts, c.process.Err())
		}
		if !wait.For(ctx, nil, restartDelay) {
			return nil
		}
	}
}

// runProcess starts the adapter, and contends for the lock until the adapter or ctx ends.
func (c *client) runProcess(ctx context.Context, name string) (err error) {
	r := c.trial
	program := r.Program
	program.Env, program.Stderr = slices.Concat(program.Env, c.env), c.log
	if err := enter(c.host, func() (err error) { c.process, err = clientdriver.Start(program); return err }); err != nil {
		return err
	}
	defer c.stop()

	connect := clientdriver.Request{Op: "connect", Endpoints: r.addresses(), TTLMillis: r.TTL.Milliseconds(), Name: name}
	for connected := false; c.process.Err() == nil; {
		if connected {
			err = c.contend(ctx)
			c.setContending(c.process.Err() == nil)
		} else {
			_, err = c.process.Send(connect).Wait(ctx)
			connected = err == nil
		}
		if err != nil && ctx.Err() == nil {
			err = fmt.Errorf("client %d: %w", c.number, err)
			fmt.Fprintf(c.log, "%6.2f s  %v\n", r.now().Seconds(), err)
			r.update(func() { r.lastError = err })
		}
		if !wait.For(ctx, nil, between(c.rng, r.TTL, 0.01, 0.04)) {
			return nil
		}
	}
	if c.process.BrokeProtocol() {
		return c.process.Err()
	}
	return nil
}

func (c *client) setContending(contending bool) {
	c.worked = c.worked || contending
	c.trial.update(func() { c.contending = contending })
}

// stop kills the adapter with its children, and on a host of its own, all other processes too.
func (c *client) stop() {
	c.setContending(false)
	if c.host != nil {
		c.host.Kill()
	}
	c.process.Kill()
}

// contend makes one attempt to get the lock, and works while it holds it.
func (c *client) contend(ctx context.Context) error {
	r := c.trial
	h := &hold{Hold: history.Hold{Client: c.number}, called: r.now()}
	request := clientdriver.Request{Locks: []clientdriver.Lock{{Name: "counter"}}, WaitMillis: r.TTL.Milliseconds() / 4}
	grant, err := c.process.Acquire(ctx, request)
	if grant == nil {
		return err
	}
	r.update(func() {
		h.From = int64(r.now())
		if len(grant.Tokens) > 0 {
			h.Token, h.hasToken = uint64(grant.Tokens[0]), true
		}
		r.record.holds = append(r.record.holds, h)
	})
	if err = c.work(ctx, grant, h); c.process.Err() != nil {
		return err
	}
	// Like a finally block, this also releases a lock that was lost.
	_, releaseErr := grant.Release(ctx)
	return errors.Join(err, releaseErr)
}

// work increments the counter until its job is done. It checks the lock before each update, and
// stops if the check fails in any way.
func (c *client) work(ctx context.Context, grant *clientdriver.Grant, h *hold) error {
	r := c.trial
	until := h.acquired() + between(c.rng, r.TTL, 0.01, 0.1)
	for h.ended == 0 {
		sent := r.now()
		held, err := grant.Check(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if !held {
			r.end(h, endingOf(err))
			return err
		}
		r.update(func() { h.To = int64(sent) })
		seen, _ := r.counter.Read(workload.ReadRequest{Token: h.Token}) // in process, so it cannot fail
		select {
		case interrupt := <-r.interrupts:
			interrupt(c, h)
		case <-time.After(r.TTL / updatesPerTTL):
		}
		if c.process.Err() != nil { // the application has died with its adapter, so it writes nothing
			r.end(h, exited)
			return c.process.Err()
		}
		r.update(func() {
			_ = r.counter.Write(workload.WriteRequest{Token: h.Token, Fenced: seen.Fenced + 1, Unfenced: seen.Unfenced + 1})
			h.wrote = r.now()
			r.record.updates = append(r.record.updates, h.wrote)
			if h.wrote > until && !r.pinned {
				h.ended, h.ending = h.wrote, finished
			}
		})
	}
	return nil
}

// endingOf returns the ending of a hold whose check did not succeed.
func endingOf(checkErr error) ending {
	switch {
	case checkErr == nil:
		return denied
	case errors.Is(checkErr, clientdriver.ErrEnded):
		return exited
	}
	return failed
}

// end ends a hold, unless it has ended already.
func (r *run) end(h *hold, how ending) {
	r.update(func() {
		if h.ended == 0 {
			h.ended, h.ending = r.now(), how
		}
	})
}

// enter calls do on a host, or directly if there is none.
func enter(h *netns.Host, do func() error) error {
	if h == nil {
		return do()
	}
	return h.Enter(do)
}
