package dnscache

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/wait"
)

var errServer = errors.New("server misbehaving")

// Each step is one attempt with a timeout of 3 s. Its lookup ends before the next step.
func TestResolve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout, slow = 3 * time.Second, 15 * time.Second
		type step struct {
			what   string
			answer string // "" is a failure
			takes  time.Duration
			want   []string
			err    error
			waits  time.Duration
		}
		var current atomic.Pointer[step]
		c := New(func(ctx context.Context, _ string) ([]string, error) {
			s := current.Load()
			if !wait.For(ctx, nil, s.takes) || s.answer == "" {
				return nil, errServer
			}
			return []string{s.answer}, nil
		})
		defer c.Close()
		first, second, third := []string{"10.0.0.1:76"}, []string{"10.0.0.2:76"}, []string{"[::3]:76"}
		for _, s := range []step{
			{"the first lookup outlasts its attempt", "10.0.0.1", slow, nil, ErrPending, timeout},
			{"the next attempt has its answer", "10.0.0.2", slow, first, nil, 0},
			{"a stale answer is replaced", "10.0.0.2", time.Millisecond, second, nil, 0},
			{"a prompt server is awaited", "::3", time.Millisecond, third, nil, time.Millisecond},
			{"a failure keeps the answer", "", time.Millisecond, third, errServer, time.Millisecond},
			{"the server recovers", "::3", time.Millisecond, third, nil, time.Millisecond},
			{"the server turns slow", "::3", slow, third, nil, promptLookup},
		} {
			current.Store(&s)
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			began := time.Now()
			got, err := c.Resolve(ctx, "n1:76")
			cancel()
			assert.Equal(t, s.want, got, s.what)
			assert.ErrorIs(t, err, s.err, s.what)
			assert.Equal(t, s.waits, time.Since(began), s.what)
			time.Sleep(2 * slow)
		}
	})
}

func TestLookupThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups atomic.Int32
		release := make(chan struct{})
		defer close(release)
		c := New(func(context.Context, string) ([]string, error) {
			lookups.Add(1)
			<-release
			return nil, errServer
		})
		defer c.Close() // which must not wait
		began := time.Now()
		c.Await(t.Context(), "n1:76", "10.0.0.1:76")
		assert.Zero(t, time.Since(began), "one address is enough")
		c.Await(t.Context(), "n1:76", "n1:77")
		assert.Equal(t, AwaitMax, time.Since(began))
		_, err := c.Known("n1:76")
		assert.ErrorIs(t, err, ErrPending)
		assert.EqualValues(t, 1, lookups.Load())
	})
}

func TestDialerTriesEveryAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(func(_ context.Context, host string) ([]string, error) {
			return map[string][]string{"up": {"silent", "refuses", "accepts"}, "down": {"refuses", "no route"}}[host], nil
		})
		defer c.Close()
		dial := c.Dialer(func(ctx context.Context, address string) (net.Conn, error) {
			switch address {
			case "silent:1":
				<-ctx.Done()
				return nil, ctx.Err()
			case "refuses:1":
				return nil, syscall.ECONNREFUSED
			case "accepts:1":
				return new(net.TCPConn), nil
			}
			return nil, syscall.ENETUNREACH
		})
		_, err := dial(t.Context(), "up:1")
		require.NoError(t, err)
		_, err = dial(t.Context(), "down:1")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		_, err = dial(t.Context(), "missing:1")
		require.True(t, IsNoSuchName(err), err)
	})
}
