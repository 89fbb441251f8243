package operator

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

var alice = admin.Person{Who: "alice", User: "user", Key: "key"}

func TestManualCallsKeepEveryField(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		const person = `"who":"alice","user":"user","hold_key":"key"`
		s.expect(`/v1/locks/a%2Fx/hold {`+person+`,"why":"why","max_hold_ms":1,"wait_ms":2}`,
			200, `{"name":"a/x"}`)
		held, lock, err := c.Hold(t.Context(), admin.HoldRequest{
			Name: "a/x", By: alice, Why: "why", Life: 1, Wait: 2 * time.Millisecond,
		})
		assert.Equal(t, []any{true, "a/x", nil}, []any{held, lock.Name, err})
		s.expect(`/v1/locks/x/hold {`+person+`}`, 409, `{"code":"busy","lock":{"name":"x"}}`)
		held, lock, err = c.Hold(t.Context(), admin.HoldRequest{Name: "x", By: alice, Life: api.KeepTTL})
		assert.Equal(t, []any{false, "x", nil}, []any{held, lock.Name, err})
		s.expect(`/v1/locks/x/free {`+person+`,"force":true}`, 200, `{"name":"x"}`)
		freed, lock, err := c.Free(t.Context(), admin.Free{Name: "x", By: alice, Force: true})
		assert.Equal(t, []any{true, "x", nil}, []any{freed, lock.Name, err})
		s.expect(`/v1/locks/x/ask {}`, 200, `{"name":"x"}`)
		asked, err := c.Ask(t.Context(), "x")
		assert.Equal(t, []any{"x", nil}, []any{asked.Name, err})
	})
}

func TestHoldRetriesWithSameRequestAndDeadline(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		end, keys := time.Now().Add(time.Minute), make(chan string, 3)
		for _, respond := range []http.HandlerFunc{disconnect, reply(503, `{"code":"unavailable"}`), reply(200, `{}`)} {
			s.steps <- func(w http.ResponseWriter, r *http.Request) {
				var body jsondoc.HoldRequest
				assert.NoError(t, json.NewDecoder(r.Body).Decode(&body))
				assert.Equal(t, millis(time.Until(end)), body.WaitMS)
				keys <- r.Header.Get("Idempotency-Key")
				respond(w, r)
			}
		}
		held, _, err := c.Hold(t.Context(), admin.HoldRequest{By: alice, Wait: time.Minute})
		assert.Equal(t, []any{true, nil}, []any{held, err})
		first := <-keys
		require.NotEmpty(t, first, "want a request ID")
		require.NotEqual(t, "0", first, "want a request ID")
		assert.Equal(t, []string{first, first}, []string{<-keys, <-keys})
	})
}

// Only a refusal proves that an interrupted attempt will not get the lock.
func TestHoldAfterFailedRetry(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		unavailable, denied := reply(503, `{"code":"unavailable"}`), reply(403, `{"code":"forbidden"}`)
		for _, row := range []struct {
			first, second http.HandlerFunc
			want          error
		}{
			{disconnect, reply(409, `{"code":"busy","lock":{}}`), nil},
			{disconnect, denied, backend.ErrUnknown},
			{unavailable, denied, backend.ErrForbidden},
		} {
			s.steps <- row.first
			s.steps <- row.second
			_, _, err := c.Hold(t.Context(), admin.HoldRequest{By: alice})
			wantOutcome(t, err, row.want)
		}
	})
}

func TestLockIsReadAgain(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		s.steps <- disconnect
		s.steps <- reply(503, `{"code":"unavailable"}`)
		s.expect("/v1/locks/x ", 200, `{"name":"x"}`)
		lock, err := c.Lock(t.Context(), "x")
		assert.Equal(t, []any{"x", nil}, []any{lock.Name, err})
	})
}
