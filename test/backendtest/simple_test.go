package backendtest_test

import (
	"context"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/backendtest"
)

// A simple backend has only single exclusive locks, no tokens, and sessions that end when they are
// closed.
type simple struct{ backend.Backend }

func (simple) Capabilities() capability.Set {
	return capability.Set{Backend: "simple", Survives: capability.SurvivesClient}
}

func (b simple) Do(ctx context.Context, c api.Command) (api.Result, error) {
	switch valid := c.Validate(api.LevelLatest).Status == 0; {
	case valid && c.Op == api.OpOpen:
		c.TTL = api.TTLMax
	case valid && c.Op == api.OpAcquire && (len(c.Specs) > 1 || c.Specs[0].Mode != api.Exclusive || c.MaxWaiters > 0):
		return api.Result{Status: api.StatusLevel}, nil
	}
	r, err := b.Backend.Do(ctx, c)
	r.Token = 0
	return r, err
}

// A backend that lacks capabilities passes if it rejects the requests that rely on them.
func TestSimpleBackend(t *testing.T) {
	backendtest.Run(t, func(t *testing.T) backend.Backend {
		b := mem.New()
		t.Cleanup(func() { _ = b.Close() })
		return simple{b}
	})
}
