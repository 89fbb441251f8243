package workload

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// An interrupting backend ends the run just before it would execute the first close. Like local://,
// it reports that sessions do not expire.
type interrupting struct {
	backend.Backend
	endRun   context.CancelFunc
	canceled int // closes that the end of the run canceled
	open     int // sessions
}

func (*interrupting) Capabilities() capability.Set { return capability.Set{Expiry: false} }

func (b *interrupting) Do(ctx context.Context, cmd api.Command) (api.Result, error) {
	if cmd.Op == api.OpOpen {
		b.open++
	}
	if cmd.Op == api.OpClose {
		b.endRun()
		if ctx.Err() != nil {
			b.canceled++
			return api.Result{}, ctx.Err()
		}
		b.open--
	}
	return b.Backend.Do(ctx, cmd)
}

// A session that stayed open would keep its locks, and AwaitNoHolders would blame the service.
func TestCanceledCloseIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := mem.New()
		defer service.Close()
		canceled := 0
		for seed := range uint64(50) { // most sessions end in a simulated crash instead
			ctx, cancel := context.WithCancel(t.Context())
			b := &interrupting{Backend: service, endRun: cancel}
			load := Load{
				Seed: seed, Clients: 1, Pinned: 1, Names: Names("mutex", ""), Backends: []backend.Backend{b},
				Time: time.Hour, TTL: time.Minute, Wait: time.Second, Timeout: time.Second,
			}
			require.NoError(t, load.Run(ctx, history.NewRecorder()))
			require.Zero(t, b.open, "sessions left open with seed %d", seed)
			canceled += b.canceled
		}
		require.Positive(t, canceled, "no run ended during a close")
	})
}
