package remote

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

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
			l.markFailed()
		} else {
			l.markStuck()
		}
		<-dialing
		w.user(b, 1)
		gate.Unlock()
		until(t, "kept or replaced", func() bool { return !l.isFaulty() || l.ctx.Err() != nil })
		require.NotEqual(t, failed, l.ctx.Err() == nil, "a slow link was replaced, or a failed one kept")
	}
}
