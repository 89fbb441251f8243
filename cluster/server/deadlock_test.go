package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// A nester holds mine/outer. The function that it returns waits for mine/inner, nested, and returns
// the error's text.
type nester func(t *testing.T, s *policyServer) (nest func() string)

// A waiter whose cycle closes later gets the cycle, without the names that it has no right to read.
func TestLateDeadlockReachesEveryClient(t *testing.T) {
	t.Parallel()
	for name, hold := range map[string]nester{"go": nestInGo, "http": nestOverHTTP, "stream": nestOverStream} {
		t.Run(name, func(t *testing.T) {
			s, ctx := startWithRights(t), t.Context()
			nest, b := hold(t, s), s.backend(t, "all")
			others, err := lockapi.New(b, lockapi.Options{})
			require.NoError(t, err)
			defer others.Close(ctx)
			take := func(name string) *lockapi.Grant {
				g, err := others.Mutex(name).Acquire(ctx)
				require.NoError(t, err)
				return g
			}
			awaitWaiters := func(name string, n int) {
				for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
					if v, err := b.Inspect(ctx, backend.Query{Name: name}); err == nil && len(v.Locks[0].Waiters) == n {
						return
					}
				}
			}
			inner := take("mine/inner")
			take("spare")
			others.Mutex("mine/outer").AcquireAsync(kit.GrantContext(take("hidden")))
			others.Mutex("hidden").WithReentrantOwner("o").AcquireAsync(ctx)
			either := others.All(lockapi.Exclusive("mine/inner"), lockapi.Exclusive("spare")).WithNeed(1)
			either.WithReentrantOwner("o").AcquireAsync(ctx)
			for _, name := range []string{"mine/outer", "hidden", "mine/inner"} {
				awaitWaiters(name, 1)
			}
			go func() {
				awaitWaiters("mine/inner", 2)
				_ = inner.Release(ctx) // owner o gets it, rather than the spare
			}()
			text := nest()
			if !strings.Contains(text, `waits for "mine/outer"`) || strings.Contains(text, "hidden") {
				t.Errorf("the error is %q", text)
			}
		})
	}
}

func nestInGo(t *testing.T, s *policyServer) func() string {
	client, err := lockapi.New(s.backend(t, "acquire"), lockapi.Options{})
	require.NoError(t, err)
	outer, err := client.Mutex("mine/outer").Acquire(t.Context())
	require.NoError(t, err)
	return func() string {
		defer client.Close(t.Context())
		_, err := client.Mutex("mine/inner").Acquire(kit.GrantContext(outer))
		assert.ErrorIs(t, err, lockapi.ErrDeadlock)
		return fmt.Sprint(err)
	}
}

func nestOverHTTP(t *testing.T, s *policyServer) func() string {
	opened := s.post(t, "acquire", "/v1/sessions", "", `{"ttl_ms":600000}`, http.StatusOK)
	acquire := func(name string, within any, want int) map[string]any {
		body := fmt.Sprintf(`{"session":%q,"wait_ms":60000,"within":%q}`, opened["session"], within)
		return s.post(t, "acquire", "/v1/locks/mine%2F"+name+"/acquire", opened["secret"].(string), body, want)
	}
	within := acquire("outer", "", http.StatusOK)["within"]
	return func() string { return fmt.Sprint(acquire("inner", within, http.StatusConflict)["error"]) }
}

// newStreamSession opens a session as the identity "acquire". The returned function sends a line,
// and returns a field of the first message that has it.
func (s *policyServer) newStreamSession(t *testing.T) func(field, format string, args ...any) any {
	stream := s.dialStream(t, "acquire")
	in := json.NewDecoder(stream)
	call := func(field, format string, args ...any) any {
		_, err := fmt.Fprintf(stream, format+"\n", args...)
		require.NoError(t, err)
		var message map[string]any
		for message[field] == nil {
			require.NoError(t, in.Decode(&message))
		}
		return message[field]
	}
	call("session", `{"op":"open","secret":%q,"ttl_ms":600000}`, strings.Repeat("1", 64))
	return call
}

func nestOverStream(t *testing.T, s *policyServer) func() string {
	call := s.newStreamSession(t)
	const acquire = `{"op":"acquire","mark":1,"wait_ms":60000,`
	outer := call("grant", acquire+`"id":1,"locks":[{"name":"mine/outer"}]}`)
	return func() string {
		return fmt.Sprint(call("error", acquire+`"id":2,"locks":[{"name":"mine/inner"}],"within":[%q]}`, outer))
	}
}
