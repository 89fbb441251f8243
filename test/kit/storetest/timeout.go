package storetest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A lateContext ends some time after its deadline, as on a busy host.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

// TimedOutWaiter checks that an acquire that times out with ErrNotAcquired has left the server's
// queue. queued reports whether the server has a waiter for the lock x.
func TimedOutWaiter(t *testing.T, scheme, address string, queued func() bool) {
	slow := servers.Proxy(t, func(c *tcpproxy.Conn) {
		c.Forward(address, func(chunk tcpproxy.Chunk) bool {
			if chunk.FromClient {
				time.Sleep(20 * time.Millisecond)
			}
			return true
		})
	})
	url := scheme + "://" + slow.Address()
	ctx := Context(t)
	_, err := User(t, url, lockapi.Options{TTL: time.Minute}).Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	u := User(t, url, lockapi.Options{TTL: time.Minute})
	require.NoError(t, u.Connect(ctx))
	// The acquire ends with its withdrawal if the context is a little late, and otherwise with the
	// state machine's timeout.
	const wait = 300 * time.Millisecond
	for _, late := range []time.Duration{5 * time.Millisecond, 30 * time.Millisecond, time.Minute} {
		ends, cancel := context.WithTimeout(ctx, wait+late)
		_, err = u.Mutex("x").Acquire(lateContext{ends, time.Now().Add(wait)})
		cancel()
		assert.ErrorIs(t, err, context.DeadlineExceeded, "the wait")
		if errors.Is(err, lockapi.ErrNotAcquired) && queued() {
			t.Errorf("with a context that is %v late, the waiter is still queued after: %v", late, err)
		}
		kit.WaitFor(t, "the waiter has left", func() bool { return !queued() })
	}
}
