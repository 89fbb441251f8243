package workload

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A departed client's locks are free after its TTL. A lock that is held for longer is an error.
func TestAwaitNoHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		load := Load{TTL: time.Second, Names: Names("mutex", "left/"), Backends: []backend.Backend{b}}
		hold := func(ttl time.Duration) {
			t.Helper()
			r, err := b.Do(t.Context(), api.Command{
				Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Duration(ttl),
			})
			if err != nil || r.Status != api.StatusOK {
				t.Fatalf("got %v, %v; want StatusOK", r, err)
			}
			r, err = b.Do(t.Context(), api.Command{Op: api.OpAcquire, Session: r.Session, Seq: 1, Mark: 1,
				Owner: "o", Specs: []api.LockSpec{backend.Exclusive("left/b/17")}})
			if err != nil || r.Status != api.StatusOK {
				t.Fatalf("got %v, %v; want StatusOK", r, err)
			}
		}
		hold(time.Second)
		require.NoError(t, load.AwaitNoHolders(t.Context()))
		hold(time.Minute)
		if err := load.AwaitNoHolders(t.Context()); err == nil || !strings.Contains(err.Error(), `holds "left/b/17"`) {
			t.Fatal("a lock that is held is not reported:", err)
		}
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if err := load.AwaitNoHolders(over); err != nil {
			t.Fatal("the context had ended, and this is reported:", err)
		}
	})
}

// A recovering backend does not respond until up.
type recovering struct {
	backend.Backend
	up time.Time
}

func (r recovering) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if time.Now().Before(r.up) {
		return backend.View{}, context.DeadlineExceeded
	}
	return r.Backend.Inspect(ctx, q)
}

// An outage does not count toward the ten TTLs, and one that does not end is reported.
func TestAwaitNoHoldersInOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		r, err := b.Do(t.Context(), api.Command{
			Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Duration(12 * time.Second),
		})
		require.NoError(t, err)
		r, err = b.Do(t.Context(), api.Command{Op: api.OpAcquire, Session: r.Session, Seq: 1, Mark: 1,
			Owner: "o", Specs: []api.LockSpec{backend.Exclusive("left/b/17")}})
		require.NoError(t, err)
		require.Equal(t, api.StatusOK, r.Status)
		load := Load{TTL: time.Second, Names: Names("mutex", "left/")}
		load.Backends = []backend.Backend{recovering{b, time.Now().Add(9 * time.Second)}}
		require.NoError(t, load.AwaitNoHolders(t.Context()))
		load.Backends = []backend.Backend{recovering{b, time.Now().Add(time.Hour)}}
		require.ErrorIs(t, load.AwaitNoHolders(t.Context()), ErrNoResponse)
	})
}

func TestInterruptedCheckOfSilentService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := recovering{up: time.Now().Add(time.Hour)}
		load := Load{TTL: time.Second, Names: Names("mutex", "left/"), Backends: []backend.Backend{silent}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, load.AwaitNoHolders(ctx), ErrNoResponse)
	})
}
