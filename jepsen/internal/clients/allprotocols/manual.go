package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	manualWaitMax = 2 * ttl
	// manualTimeout is how long a client waits for the response to one request.
	manualTimeout = manualWaitMax + resendAfter
	// settleMax is how long a client retries a request with an unknown outcome. It outlasts any
	// fault, because a hold without an expiry would otherwise stay.
	settleMax = 3 * time.Minute
)

// manually takes a manual hold as `lockd hold --wait` does: with a new key, which it discards if
// the hold is refused. A life of 0 means no expiry.
func manually(life time.Duration) locker {
	return func(ctx context.Context, c *client, name string) (*hold, error) {
		request := admin.HoldRequest{
			Name: name, Life: api.Duration(life), Request: c.rng.Uint64(),
			By:   admin.Person{Who: fmt.Sprintf("person-%x", c.rng.Uint64()), Key: rand.Text()},
			Wait: time.Duration(c.rng.Int64N(int64(manualWaitMax))),
		}
		c.current.Person, c.current.TTL = request.By.Who, int64(life)
		h := &hold{until: never}
		if life > 0 {
			h.until = c.current.Requested + int64(life)
		}
		held, err := c.settle(ctx, func(ctx context.Context, b *operator.Client) (bool, error) {
			held, lock, err := b.Hold(ctx, request)
			h.token = tokenOf(new(lock.View()), request.By.Who)
			return held, err
		})
		if err != nil {
			return nil, err
		}
		if !held {
			c.current.Settled = true
			return nil, errTaken
		}
		h.release = func(ctx context.Context) {
			_, err := c.settle(ctx, func(ctx context.Context, b *operator.Client) (bool, error) {
				freed, _, err := b.Free(ctx, admin.Free{Name: name, By: request.By})
				return freed, err
			})
			c.current.Settled = err == nil
		}
		return h, nil
	}
}

// tokenOf returns the token of a person's manual hold, or 0 if that has already ended.
func tokenOf(lock *api.LockView, person string) uint64 {
	for i := range lock.Holders {
		if note, ok := admin.NoteOf(&lock.Holders[i]); ok && note.Who == person {
			return uint64(lock.Holders[i].Token)
		}
	}
	return 0
}

// settle repeats a request until it gets a response, even after the run has ended.
func (c *client) settle(ctx context.Context, send func(context.Context, *operator.Client) (bool, error)) (bool, error) {
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), settleMax)
	defer done()
	nodes, err := operator.Open(c.nodes.addresses, remote.Options{TLS: c.nodes.files})
	if err != nil {
		return false, err
	}
	defer nodes.Close()
	for {
		trying, cancel := context.WithTimeout(ctx, manualTimeout)
		ok, err := send(trying, nodes)
		cancel()
		if err == nil {
			return ok, nil
		}
		if !wait.For(ctx, nil, resendAfter/12) {
			return false, err
		}
	}
}

// listManualHolds keeps recording which manual holds the cluster lists, until ctx ends.
func (w *world) listManualHolds(ctx context.Context) {
	for i := 0; wait.For(ctx, nil, ttl/12); i++ {
		sent := history.HostClock()
		reading, done := context.WithTimeout(ctx, resendAfter)
		got, _ := w.nodes.request(reading, "GET", w.nodes.addresses[i%len(w.nodes.addresses)], "/v1/locks", nil)
		done()
		w.mu.Lock()
		for _, lock := range got.objects("locks") {
			for _, holder := range lock.objects("holders") {
				// With a policy, the identity follows the name.
				if who, _, _ := strings.Cut(holder.text("who"), " "); who != "" {
					w.trace.Listed = append(w.trace.Listed, history.Listed{Person: who, From: sent, To: history.HostClock()})
				}
			}
		}
		w.mu.Unlock()
	}
}
