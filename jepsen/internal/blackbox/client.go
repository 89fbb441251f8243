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
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// updatesPerTTL sets the length of an update. It must fit well within a client's safety margin,
// which is usually a tenth of the TTL.
const updatesPerTTL = 80

// A client is an application that uses the lock through its own adapter process. It has one request
// in flight at a time.
type client struct {
	trial   *run
	number  int
	host    *netns.Host // nil if the service has no servers
	env     []string
	rng     *rand.Rand
	process *clientdriver.Process
}

// run contends for the lock until ctx ends, or returns the reason that the adapter ended.
func (c *client) run(ctx context.Context) error {
	r := c.trial
	log, err := os.Create(filepath.Join(r.Dir, fmt.Sprintf("client%d.log", c.number)))
	if err != nil {
		return err
	}
	defer log.Close()
	program := r.Program
	program.Env, program.Stderr = slices.Concat(program.Env, c.env), log
	if err := enter(c.host, func() (err error) { c.process, err = clientdriver.Start(program); return err }); err != nil {
		return err
	}
	defer c.process.Kill()

	connect := clientdriver.Request{
		Op: "connect", Endpoints: r.addresses(), TTLMillis: r.TTL.Milliseconds(), Name: fmt.Sprint("client", c.number),
	}
	for connected := false; c.process.Err() == nil; {
		if connected {
			err = c.contend(ctx)
		} else {
			_, err = c.process.Send(connect).Wait(ctx)
			connected = err == nil
		}
		if err != nil && ctx.Err() == nil {
			err = fmt.Errorf("client %d: %w", c.number, err)
			fmt.Fprintf(log, "%6.2f s  %v\n", r.now().Seconds(), err)
			r.update(func() { r.lastError = err })
		}
		if !wait.For(ctx, nil, between(c.rng, r.TTL, 0.01, 0.04)) {
			return nil
		}
	}
	return c.process.Err()
}

// contend makes one attempt to get the lock, and works while it holds it.
func (c *client) contend(ctx context.Context) error {
	r := c.trial
	h := &hold{client: c.number, called: r.now()}
	request := clientdriver.Request{Locks: []clientdriver.Lock{{Name: "counter"}}, WaitMillis: r.TTL.Milliseconds() / 4}
	grant, err := c.process.Acquire(ctx, request)
	if grant == nil {
		return err
	}
	r.update(func() {
		h.acquired = r.now()
		if len(grant.Tokens) > 0 {
			h.token, h.hasToken = uint64(grant.Tokens[0]), true
		}
		r.history.holds = append(r.history.holds, h)
	})
	failed := c.work(ctx, grant, h)
	// Like a finally block, this also releases a lock that was lost.
	_, err = grant.Release(ctx)
	return errors.Join(failed, err)
}

// work increments the counter until its job is done. It checks the lock before each update, and
// stops if the check fails in any way.
func (c *client) work(ctx context.Context, grant *clientdriver.Grant, h *hold) error {
	r := c.trial
	until := h.acquired + between(c.rng, r.TTL, 0.01, 0.1)
	for done := false; !done; {
		sent := r.now()
		held, err := grant.Check(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if !held {
			r.update(func() {
				h.ended = r.now()
				h.lost = true
				h.unsure = err != nil
			})
			return err
		}
		r.update(func() { h.confirmed = sent })
		seen, _ := r.counter.Read(workload.ReadRequest{Token: h.token}) // in process, so it cannot fail
		select {
		case outcome := <-r.pauses:
			outcome <- c.pause(ctx, h)
		case <-time.After(r.TTL / updatesPerTTL):
		}
		r.update(func() {
			_ = r.counter.Write(workload.WriteRequest{Token: h.token, Fenced: seen.Fenced + 1, Unfenced: seen.Unfenced + 1})
			h.wrote = r.now()
			r.history.updates = append(r.history.updates, h.wrote)
			done = h.wrote > until && !r.pinned
			if done {
				h.ended = h.wrote
			}
		})
	}
	return nil
}

// pause stops the adapter, and with it this application, between a read and its write. The pause
// ends once a successor is at work, or if there is none, after three TTLs.
func (c *client) pause(ctx context.Context, h *hold) error {
	r := c.trial
	since := r.now()
	err := c.process.Pause()
	r.update(func() { h.paused = true })
	r.note("client %d is paused during an update", c.number)
	r.await(ctx, 3*r.TTL, func() bool { return r.history.workedSince(since) > 0 })
	r.note("client %d resumes", c.number)
	return errors.Join(err, c.process.Resume())
}

// enter calls do on a host, or directly if there is none.
func enter(h *netns.Host, do func() error) error {
	if h == nil {
		return do()
	}
	return h.Enter(do)
}
