package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

// retryPause follows a failed acquire.
const retryPause = 100 * time.Millisecond

// A client holds and waits for one lock, in turn with other clients. It has a host of its own.
type client struct {
	*lockapi.Client
	id       string
	host     memnet.Host
	lock     *lock
	finished atomic.Bool // it has had its last turn
}

// addClient starts a client that takes turns at a lock.
func (w *world) addClient(l *lock, spread bool) {
	c := w.connect(len(w.clients)+1, spread)
	c.lock = l
	w.clients = append(w.clients, c)
	w.background.Go(func() {
		for !c.finished.Load() && w.t.Context().Err() == nil {
			w.report(c.id, w.takeTurn(c))
		}
	})
}

// connect returns a new client. With spread, it uses any node, and otherwise the leader.
func (w *world) connect(number int, spread bool) *client {
	c := &client{id: fmt.Sprint("c", number), host: w.network.Host(fmt.Sprint("198.51.100.", number))}
	log := w.logger(c.id)
	credentials, err := certs.Fleet{Key: []byte(key)}.Client(c.id)
	require.NoError(w.t, err)
	options := remote.Options{Credentials: credentials, Dial: c.host.Dial, Spread: spread, Logger: log}
	backend, err := remote.Open(w.addresses(), options)
	require.NoError(w.t, err)
	clocked := session.Clocked{Backend: backend, Now: bubble.Clock}
	c.Client, err = lockapi.New(clocked, lockapi.Options{TTL: w.plan.ttl(), Logger: log})
	require.NoError(w.t, err)
	w.t.Cleanup(func() {
		w.background.Wait()
		_ = c.Close(context.Background()) // after a failure, there might be no quorum
		assert.NoError(w.t, backend.Close())
	})
	return c
}

// takeTurn acquires the client's lock, holds it, and releases it.
func (w *world) takeTurn(c *client) error {
	ctx := w.t.Context()
	grant, err := c.Mutex(c.lock.name).Acquire(ctx)
	if err != nil {
		time.Sleep(retryPause)
		return err
	}
	assert.NoError(w.t, c.lock.granted(c, grant))
	select {
	case <-time.After(c.lock.holdFor):
	case <-grant.Done():
	case <-w.lastTurn:
		c.finished.Store(true)
	}
	return grant.Release(ctx) // which reports a loss
}

// clientsUnsettled returns nil if all clients reach the cluster, and both locks are in use.
func (w *world) clientsUnsettled() error {
	for _, c := range w.clients {
		if _, err := c.Inspect(w.context(), c.lock.name); err != nil {
			return fmt.Errorf("%s: %w", c.id, err)
		}
	}
	if w.largePending.Load() > 0 {
		return errors.New("a large command has had no response")
	}
	return errors.Join(w.busy.unsettled(), w.quiet.unsettled())
}

// clientsUnfinished returns nil if every client has had its last turn.
func (w *world) clientsUnfinished() error {
	for _, c := range w.clients {
		if !c.finished.Load() {
			return fmt.Errorf("%s still waits for %q", c.id, c.lock.name)
		}
	}
	return nil
}
