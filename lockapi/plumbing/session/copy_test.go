package session_test

import (
	"context"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// A copiedBackend is a cluster in which a copy of the client sends its first acquire before it.
type copiedBackend struct {
	backend.Backend
	copied bool
	ahead  bool // the copy also settles that acquire
}

func (b *copiedBackend) Capabilities() capability.Set {
	has := b.Backend.Capabilities()
	has.Survives = capability.SurvivesMinority
	return has
}

func (b *copiedBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpAcquire && !b.copied {
		b.copied = true
		other := c
		if other.Salt != 0 {
			other.Salt++
		}
		_, _ = b.Backend.Do(ctx, other)
		if b.ahead {
			_, _ = b.Backend.Do(ctx, api.Command{Op: api.OpRenew, Session: c.Session, Seq: 9, Mark: c.Seq + 1})
		}
	}
	return b.Backend.Do(ctx, c)
}

func TestCopyKeepsItsLock(t *testing.T) {
	for _, ahead := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			c := w.clientOf(&copiedBackend{Backend: w.Machine, ahead: ahead}, lockapi.Options{TTL: ttl})
			w.Acquire(c.Mutex("x"))
			if w.Now() < ttl {
				t.Errorf("the lock was granted after %v, while the copy's lease was valid", w.Now())
			}
		})
	}
}
