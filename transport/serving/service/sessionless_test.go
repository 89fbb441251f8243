package service

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// A loggingBackend records acquires and writes. Its requests expire after an hour.
type loggingBackend struct {
	*interrupting
	sent []api.Command
}

func (*loggingBackend) Expiry() api.Instant { return api.Instant(api.Hour) }

func (*loggingBackend) LastTokenAt(at time.Time) api.Token { return api.Token(at.UnixNano()) }

func (b *loggingBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpAcquire || c.Op == api.OpWrite {
		b.sent = append(b.sent, c)
	}
	return b.interrupting.Do(ctx, c)
}

func withLog(t *testing.T, test func(*people, *loggingBackend)) {
	synctest.Test(t, func(t *testing.T) {
		b := &loggingBackend{interrupting: &interrupting{Backend: mem.New()}}
		s := serve(t, b, Options{})
		test(&people{t, s, b.interrupting, s.Authorizer}, b)
	})
}

func TestSessionlessCommandsHaveAnIdentityAndAnExpiry(t *testing.T) {
	withLog(t, func(p *people, b *loggingBackend) {
		p.want(p.hold("anna", "one", api.Hour, 0), "anna for 1h0m0s: one")
		p.want(p.hold("anna", "two", 2*api.Hour, 0), "anna for 2h0m0s: two")
		p.want(p.free("anna", false), "true anna")

		ctx, identity := p.Context(), p.as("").IdentityOrAddress()
		_, err := p.LockState(ctx, p.as(""), "x", "id", "value", b.Expiry())
		require.NoError(p, err)
		p.want(p.free("anna", false), "value")
		for i, c := range b.sent {
			if c.Identity != identity || c.Expires == 0 {
				p.Errorf("command %d is for %q, and expires at %v", i, c.Identity, c.Expires)
			}
		}
	})
}

// A turn that is not returned would eventually block all of an identity's requests.
func TestTurnsAreReturned(t *testing.T) {
	withLog(t, func(p *people, _ *loggingBackend) {
		who := p.as("")
		for range 2 * api.WindowSize {
			ctx, _ := p.Arrived(p.Context())
			p.Service.Run(ctx, who)
			Yield(ctx)
			p.Open(who)()
		}
	})
}

func TestForwardedRequestKeepsItsArrival(t *testing.T) {
	withLog(t, func(p *people, b *loggingBackend) {
		ctx, _ := p.Arrived(p.Context())
		want := b.LastTokenAt(time.Now().Add(caller.RetryAfter))
		time.Sleep(time.Minute)
		ctx = Forward(p.Context(), ctx)
		require.Equal(p, want, p.LastTokenBeforeRetry(SetEndsHolds(ctx, true)), "the token is from another time")
		require.False(p, caller.Of(ctx).Wants(api.OpKeyspace, caller.Unsent), "an overdue command is sent")
	})
}

func TestAskRecordsItsEffect(t *testing.T) {
	withLog(t, func(p *people, b *loggingBackend) {
		opened, err := b.Do(p.Context(), api.Command{
			Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
		})
		require.NoError(p, err)
		_, err = b.Do(p.Context(), api.Command{
			Op: api.OpAcquire, Session: opened.Session, Seq: 1, Owner: "listener", Notify: true,
			Specs: []api.LockSpec{backend.Exclusive("listens")},
		})
		require.NoError(p, err)
		p.hold("anna", "", 0, 0)
		for name, want := range map[string]string{"listens": "1 of 1", "x": "0 of 1", "free": "0 of 0"} {
			ctx, effect := access.WithEffect(p.Context())
			_, err := p.Ask(ctx, p.as(""), name)
			require.NoError(p, err)
			p.want(*effect, want)
		}
	})
}
