package session_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// A copiedBackend is a cluster in which a copy of the client sends its first acquire before it.
type copiedBackend struct {
	backend.Backend
	copied bool
	ahead  bool // the copy also settles that acquire
}

func (b *copiedBackend) Capabilities() capability.Set {
	has := b.Backend.Capabilities()
	has.Copies = true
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

// A saltRecorder keeps the salt of the last acquire.
type saltRecorder struct {
	backend.Backend
	salt uint32
}

func (b *saltRecorder) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpAcquire {
		b.salt = c.Salt
	}
	return b.Backend.Do(ctx, c)
}

func TestOnlyCopiesDecidesOnSalt(t *testing.T) {
	for _, has := range []capability.Set{
		{Expiry: true, Copies: true},
		{Expiry: true, Deadlocks: true, Survives: capability.SurvivesMinority},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			b := &saltRecorder{Backend: &sessiontest.Limited{Backend: w.Machine, Has: has}}
			w.Acquire(w.clientOf(b, lockapi.Options{TTL: ttl}).Mutex("x"))
			assert.Equal(t, has.Copies, b.salt != 0, "whether the acquire is salted, with %+v", has)
		})
	}
}
