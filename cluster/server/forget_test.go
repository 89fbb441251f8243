package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
)

const notKept = "DataDir .* Ephemeral"

// A forgetful is a fleet of one node that leaves when it closes.
type forgetful struct {
	*Server
	t     *testing.T
	node  cluster.Config
	redis *redis.Client
}

func startForgetful(t *testing.T, ephemeral bool) *forgetful {
	address := porttest.Address(t)
	f := &forgetful{t: t, redis: redis.NewClient(&redis.Options{Addr: address}), node: cluster.Config{
		ID: "n1", DataDir: t.TempDir(), Listen: address, Join: []string{address}, Voters: 1, BootstrapExpect: 1,
		LeaveOnClose: true, BootstrapWait: time.Millisecond,
	}}
	t.Cleanup(func() { _ = f.redis.Close() })
	f.open(ephemeral)
	return f
}

func (f *forgetful) open(ephemeral bool) {
	f.node.Ephemeral = ephemeral
	s, err := Open(Config{Node: f.node, Protocols: []Protocol{resp.Protocol{}, etcd.Protocol{}}})
	require.NoError(f.t, err)
	f.t.Cleanup(func() { _ = s.Abort() })
	require.NoError(f.t, s.Node().WaitHealthy(f.t.Context()))
	f.Server = s
}

// post returns the status and the document of the response. The path is the idempotency key.
func (f *forgetful) post(path, body string, args ...any) (status int, document map[string]any) {
	f.t.Helper()
	url, text := "http://"+f.node.Listen+path, strings.NewReader(fmt.Sprintf(body, args...))
	request, err := http.NewRequestWithContext(f.t.Context(), http.MethodPost, url, text)
	require.NoError(f.t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	switch {
	case strings.HasSuffix(path, "/acquire"):
		request.Header.Set("Idempotency-Key", path)
	case strings.HasPrefix(path, "/v1/terraform/"):
		request.Method = "LOCK"
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(f.t, err)
	defer response.Body.Close()
	_ = json.NewDecoder(response.Body).Decode(&document) // some responses are empty
	return response.StatusCode, document
}

func (f *forgetful) accepts(path, body string, args ...any) map[string]any {
	f.t.Helper()
	status, document := f.post(path, body, args...)
	require.Less(f.t, status, http.StatusMultipleChoices, "%s: %v", path, document)
	return document
}

func (f *forgetful) refuses(path, body string, args ...any) {
	f.t.Helper()
	status, document := f.post(path, body, args...)
	assert.Contains(f.t, []int{http.StatusNotImplemented, http.StatusBadRequest}, status, path)
	assert.Regexp(f.t, notKept, document, path)
}

func TestEveryProtocolRefusesWhatAFleetWouldForget(t *testing.T) {
	t.Parallel()
	f, ctx := startForgetful(t, false), t.Context()

	f.refuses("/v1/sessions", `{"ttl_ms":10001}`)
	f.refuses("/v1/locks/a/acquire", `{"max_hold_ms":10001}`)
	f.refuses("/v1/locks/b/hold", `{"hold_key":"secret"}`)
	f.refuses("/v1/locks/b/hold", `{"hold_key":"secret","max_hold_ms":10001}`)
	f.accepts("/v1/locks/b/hold", `{"hold_key":"secret","max_hold_ms":10000}`)
	f.refuses("/v1/locks/b/hold", `{"hold_key":"secret","max_hold_ms":10001}`)
	f.refuses("/v1/terraform/state", `{"ID":"1"}`)
	grant := f.accepts("/v1/locks/a/acquire", `{"max_hold_ms":10000}`)["grant"]
	f.refuses("/v1/locks/a/extend", `{"grant":%q,"max_hold_ms":10001}`, grant)
	f.refuses("/v1/locks/a/store", `{"grant":%q,"value":"v"}`, grant)
	f.accepts("/v1/locks/a/store", `{"grant":%q,"value":"v","ephemeral":true}`, grant)

	assert.Regexp(t, notKept, f.redis.Set(ctx, "c", "v", 0).Err())
	assert.Regexp(t, notKept, f.redis.Set(ctx, "c", "v", time.Minute).Err())
	_, err := f.redis.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Set(ctx, "c", "v", 0)
		p.Expire(ctx, "c", 10*time.Second)
		return nil
	})
	require.NoError(t, err, "only the last TTL counts")
	assert.Regexp(t, notKept, f.redis.Expire(ctx, "c", time.Minute).Err())
	assert.NoError(t, f.redis.Del(ctx, "c").Err())

	f.refuses("/v3/lease/grant", `{"TTL":11}`)
	f.refuses("/v3/kv/put", `{"key":"ZA==","value":"dg=="}`)
	lease := f.accepts("/v3/lease/grant", `{"TTL":10}`)["ID"]
	f.accepts("/v3/kv/put", `{"key":"ZA==","value":"dg==","lease":%q}`, lease)
}

// What a node has accepted with other settings continues, as after an upgrade.
func TestLongSessionsAndHoldsContinue(t *testing.T) {
	t.Parallel()
	f, ctx := startForgetful(t, true), t.Context()
	do := func(c api.Command) api.Result {
		r, err := f.Node().Serving().Do(ctx, c)
		require.NoError(t, err)
		return r
	}
	open := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour}
	session := do(open).Session
	acquire := api.Command{
		Op: api.OpAcquire, Session: session, Seq: 1, Mark: 1, Specs: []api.LockSpec{backend.Exclusive("m")},
		MinHold: api.Hour,
	}
	token := do(acquire).Token
	require.NotZero(t, token)
	grant := f.accepts("/v1/locks/a/acquire", `{"max_hold_ms":3600000}`)["grant"]
	f.accepts("/v1/locks/b/hold", `{"hold_key":"secret","max_hold_ms":3600000}`)
	require.NoError(t, f.redis.Set(ctx, "c", "v", time.Hour).Err())
	lease := f.accepts("/v3/lease/grant", `{"TTL":3600}`)["ID"]

	require.NoError(t, f.Abort())
	f.open(false)

	assert.Equal(t, session, do(open).Session, "a retried open")
	assert.Equal(t, token, do(acquire).Token, "a retried acquire")
	assert.Equal(t, api.StatusOK, do(api.Command{Op: api.OpRenew, Session: session, Seq: 1}).Status)
	assert.Equal(t, grant, f.accepts("/v1/locks/a/acquire", `{"max_hold_ms":3600000}`)["grant"])
	f.accepts("/v1/locks/a/extend", `{"grant":%q,"max_hold_ms":3600000}`, grant)
	f.accepts("/v1/locks/b/hold", `{"hold_key":"secret","max_hold_ms":7200000}`)
	assert.NoError(t, f.redis.Expire(ctx, "c", time.Hour).Err())
	f.accepts("/v3/lease/keepalive", `{"ID":%q}`, lease)

	acquire.Seq = 2
	assert.Equal(t, api.StatusLevel, do(acquire).Status, "a new acquire")
	f.accepts("/v1/locks/b/free", `{"hold_key":"secret"}`)
	f.refuses("/v1/locks/b/hold", `{"hold_key":"secret","max_hold_ms":3600000}`)
}
