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

		wantEqual(t, ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":7000,"label":"ci"}`)["ttl_ms"], 7000.0)
		c := b.last(api.OpOpen)
		wantEqual(t, []any{c.TTL, c.Label, c.Identity}, []any{7 * api.Second, "ci", identity})
		s := ts.open()
		wantEqual(t, b.last(api.OpOpen).Label, "http")

		held := s.acquire("s", `"permits":2,"limit":5,"wait_ms":9000,"max_waiters":3,"min_hold_ms":1000,"max_hold_ms":2000`)
		wantEqual(t, []any{held["mode"], held["permits"]}, []any{"permits", 2.0})
		c = b.last(api.OpAcquire)
		wantEqual(t, []any{c.MaxWaiters, c.MinHold, c.Identity}, []any{uint32(3), api.Second, identity})

		renewed := <-s.renew(`{"wait_ms":20000}`)
		wantEqual[any](t, renewed["lost"],
			[]any{map[string]any{"grant": held["grant"], "token": held["token"], "why": "max_hold"}})
		again := <-s.renew(`{"seen":"1"}`)
		require.True(t, again["stamp"].(string) > renewed["stamp"].(string) && again["session"] == s.id, fmt.Sprint(again))
		c = b.last(api.OpRenew)
		wantEqual(t, []any{c.Seen, c.Identity}, []any{api.EventID(1), identity})
		a := b.latest.Load()
		wantEqual(t, []any{a.Seen, a.Identity}, []any{api.EventID(1), identity})
		ts.expect(200, "", "DELETE", "/v1/sessions/"+s.id, "", s.secret)
		wantEqual(t, b.last(api.OpClose).Identity, identity)

		// A delayed request must not take effect after its client has given up.
		held = ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":1000}`)
		ts.expect(200, "", "POST", "/v1/locks/x/store", fmt.Sprintf(`{"grant":%q,"value":"v"}`, held["grant"]))
		sent := []api.Command{b.last(api.OpAcquire), b.last(api.OpStore)}
		for _, method := range []string{"LOCK", "UNLOCK"} {
			wantEqual(t, askForState(server, method, "state", `{"ID":"1"}`).Code, 200)
		}
		sent = append(sent, b.last(api.OpAcquire), b.last(api.OpWrite))
		for _, c := range sent {
			wantEqual(t, []any{c.Op, c.Expires, c.Identity}, []any{c.Op, requestExpiry, identity})
		}
	})
}

// A client with too many waiting requests still gets its renewal, but immediately.
func TestRenewalDoesNotWaitBeyondTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t, newBackend(t)).open()
		s.takeAll(usage.Requests, usage.Ordinary)
		began := time.Now()
		wantEqual(t, (<-s.renew(`{"wait_ms":20000}`))["seen"], "0")
		wantEqual(t, time.Since(began), 0)
	})
}
