package manager_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// waitTimeout is how long a test waits for a condition before it fails.
const waitTimeout = time.Minute

// A machine is a lock service.
type machine struct {
	t *testing.T
	*mem.Backend
}

func newMachine(t *testing.T) machine {
	m := machine{t, mem.New()}
	t.Cleanup(func() { _ = m.Close() })
	return m
}

// service is a manager's Service with a client of its own.
func (m machine) service(name string) manager.Service {
	return m.serviceOver(m.Backend, name)
}

func (m machine) serviceOver(b backend.Backend, name string) manager.Service {
	m.t.Helper()
	c, err := lockapi.New(b, lockapi.Options{TTL: time.Minute}) // a busy host must not lose locks
	require.NoError(m.t, err)
	m.t.Cleanup(func() { _ = c.Close(context.Background()) })
	return manager.Service{Name: name, Client: c}
}

// show is what the service knows of a lock.
func (m machine) show(name string) api.LockView {
	m.t.Helper()
	v, err := m.Inspect(context.Background(), backend.Query{Name: name})
	require.NoError(m.t, err)
	return v.Locks[0]
}

// wantIdle fails the test if any of the service's locks has a holder or a waiter.
func (m machine) wantIdle() {
	m.t.Helper()
	v, err := m.Inspect(context.Background(), backend.Query{})
	require.NoError(m.t, err)
	if len(v.Locks) > 0 {
		m.t.Errorf("the service is not idle: %+v", v.Locks)
	}
}

// endSession ends a session, as if it had expired.
func (m machine) endSession(c *lockapi.Client) {
	m.t.Helper()
	r, err := m.Do(context.Background(), api.Command{
		Op: api.OpClose, Session: api.SessionID(c.Session()), Seq: 1000, Mark: 1,
	})
	if err != nil || r.Status != api.StatusOK {
		m.t.Fatalf("got %+v, %v; want StatusOK", r, err)
	}
}

// timed is a context that only ends if the test hangs.
func timed(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

func register(t *testing.T, m *manager.Manager, name string, s manager.Service, wants ...lockapi.LockSpec) {
	t.Helper()
	require.NoError(t, m.Register(name, s, wants...))
}

func acquire(t *testing.T, m *manager.Manager, names ...string) *manager.Hold {
	t.Helper()
	h, err := m.AcquireAll(timed(t), names...)
	require.NoError(t, err)
	return h
}

func release(t *testing.T, h *manager.Hold) {
	t.Helper()
	assert.NoError(t, h.Release(timed(t)))
}

// deaf is a backend that does not respond to releases while it is silent.
type deaf struct {
	backend.Backend
	silent atomic.Bool
}

func (d *deaf) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpRelease && d.silent.Load() {
		select {
		case <-ctx.Done():
		case <-time.After(time.Millisecond):
		}
		return api.Result{}, lockapi.ErrUnknown
	}
	return d.Backend.Do(ctx, c)
}
