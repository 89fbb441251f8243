package remote

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/test/kit"
)

func TestEveryHandshakeExceedsTheTimeout(t *testing.T) {
	t.Parallel()
	const timeout = 50 * time.Millisecond
	slowDial := func(ctx context.Context, address string) (net.Conn, error) {
		wait.For(ctx, nil, 3*timeout)
		return dial.TCP(ctx, address)
	}
	b := newWorld(t, 1).open(Options{helloTimeout: timeout, Dial: slowDial}, 0)
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	require.NoError(t, b.Reach(ctx))
}

// A link responds while its replacement is being dialed. It stays, unless it has failed a call.
func TestLinkThatCatchesUpIsKept(t *testing.T) {
	t.Parallel()
	for _, failed := range []bool{false, true} {
		w := newWorld(t, 1)
		var gate sync.RWMutex
		dialing := make(chan struct{}, 1)
		o := patient
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if !gate.TryRLock() {
				wait.Wake(dialing)
				gate.RLock()
			}
			gate.RUnlock()
			return dial.TCP(ctx, address)
		}
		b := w.open(o, 0)
		l, err := b.currentLink(t.Context())
		require.NoError(t, err)
		gate.Lock()
		if failed {
			l.markSuspect()
		} else {
			l.markStuck()
		}
		<-dialing
		w.user(b, 1)
		gate.Unlock()
		until(t, "kept or replaced", func() bool { return !l.suspect.Load() || !l.works() })
		require.NotEqual(t, failed, l.works(), "a slow link was replaced, or a failed one kept")
	}
}
