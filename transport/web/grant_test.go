package web

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// requestExpiry is when every request to a commandRecorder becomes too old.
const requestExpiry = api.Instant(api.Hour)

// A commandRecorder keeps the latest command of each kind.
type commandRecorder struct {
	attachRecorder
	commands sync.Map
}

func (*commandRecorder) Expiry() api.Instant { return requestExpiry }

func (b *commandRecorder) Do(ctx context.Context, c api.Command) (api.Result, error) {
	b.commands.Store(c.Op, c)
	return b.Backend.Do(ctx, c)
}

func (b *commandRecorder) last(op api.Op) api.Command {
	c, _ := b.commands.Load(op)
	return c.(api.Command)
}

func TestRequestFieldsReachTheBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &commandRecorder{attachRecorder: attachRecorder{Backend: newBackend(t)}}
		server, err := newServer(b, fixture{})
		require.NoError(t, err)
		defer func() { assert.NoError(t, closeServer(t.Context(), server)) }()
		ts, identity := &testServer{Server: server, t: t}, usage.AddressOf(nil)

		assert.Equal(t, 7000.0, ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":7000,"label":"ci"}`)["ttl_ms"])
		c := b.last(api.OpOpen)
		assert.Equal(t, []any{7 * api.Second, "ci", identity}, []any{c.TTL, c.Label, c.Identity})
		s := ts.open()
		assert.Equal(t, "http", b.last(api.OpOpen).Label)

		held := s.acquire("s", `"permits":2,"limit":5,"wait_ms":9000,"max_waiters":3,"min_hold_ms":1000,"max_hold_ms":2000`)
		assert.Equal(t, []any{"permits", 2.0}, []any{held["mode"], held["permits"]})
		c = b.last(api.OpAcquire)
		assert.Equal(t, []any{uint32(3), api.Second, identity}, []any{c.MaxWaiters, c.MinHold, c.Identity})

		renewed := <-s.renew(`{"wait_ms":20000}`)
		assert.Equal(t, []any{map[string]any{"grant": held["grant"], "token": held["token"], "reason": "max_hold"}},
			renewed["lost"])
		again := <-s.renew(`{"seen":"1"}`)
		require.Greater(t, again["stamp"].(string), renewed["stamp"].(string))
		require.Equal(t, s.id, again["session"])
		c = b.last(api.OpRenew)
		assert.Equal(t, []any{api.EventID(1), identity}, []any{c.Seen, c.Identity})
		a := b.latest.Load()
		assert.Equal(t, []any{api.EventID(1), identity}, []any{a.Seen, a.Identity})
		ts.expect(200, "", "DELETE", "/v1/sessions/"+s.id, "", s.secret)
		assert.Equal(t, identity, b.last(api.OpClose).Identity)

		// A delayed request must not take effect after its client has given up.
		held = ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":1000}`)
		ts.expect(200, "", "POST", "/v1/locks/x/store", fmt.Sprintf(`{"grant":%q,"value":"v"}`, held["grant"]))
		sent := []api.Command{b.last(api.OpAcquire), b.last(api.OpStore)}
		for _, method := range []string{"LOCK", "UNLOCK"} {
			assert.Equal(t, 200, askForState(server, method, "state", `{"ID":"1"}`).Code)
		}
		sent = append(sent, b.last(api.OpAcquire), b.last(api.OpWrite))
		for _, c := range sent {
			assert.Equal(t, []any{c.Op, requestExpiry, identity}, []any{c.Op, c.Expires, c.Identity})
		}
	})
}

// A client with too many waiting requests still gets its renewal, but immediately.
func TestRenewalDoesNotWaitBeyondTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t, newBackend(t)).open()
		s.takeAll(usage.Requests, usage.Ordinary)
		began := time.Now()
		assert.Equal(t, "0", (<-s.renew(`{"wait_ms":20000}`))["seen"])
		assert.Zero(t, time.Since(began))
	})
}
