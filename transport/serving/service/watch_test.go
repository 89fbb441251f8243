package service

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// watchAction is allowed when there is no policy.
const watchAction = "GET /v1/events"

// The number of watches is limited across all protocols. They end with the service, so that clients
// resume on another node.
func TestWatchesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		s, err := New(b, Options{Node: servingtest.FuncsOf(b)})
		require.NoError(t, err)
		most := fsm.QuotaShare(0, usage.FollowersMax) // of one client
		ended := make(chan error, most)
		for range most {
			go func() {
				var last error
				for _, err := range s.Watch(t.Context(), anyone(s), watchAction, backend.WatchQuery{}) {
					last = err
				}
				ended <- last
			}()
		}
		synctest.Wait()
		var refused error
		for _, err := range s.Watch(t.Context(), anyone(s), watchAction, backend.WatchQuery{}) {
			refused = err
			break
		}
		if !errors.Is(refused, lockapi.ErrOverloaded) {
			t.Errorf("one more: %v", refused)
		}
		assert.NoError(t, s.Close(t.Context()))
		for range most {
			assert.ErrorIs(t, <-ended, lockapi.ErrUnavailable)
		}
		if n := s.Usage.Total(usage.Followers); n != 0 {
			t.Errorf("%d places are still taken", n)
		}
	})
}

// A client that loses its right to the names receives no more events for them.
func TestWatchEndsWithTheRight(t *testing.T) {
	b := mem.New()
	defer b.Close()
	may := func(prefix string) string {
		return "identities: [{name: me, auth-tokens: [" + access.HashAuthToken("me") + "], rules: [{prefix: " + prefix +
			", rights: [read]}]}]\n"
	}
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	write := func(prefix string) {
		require.NoError(t, os.WriteFile(policy, []byte(may(prefix)), 0o600))
	}
	write("mine/")
	authorizer, err := access.Open(access.Options{Policy: policy})
	require.NoError(t, err)
	defer authorizer.Close()
	s, err := New(b, Options{Node: servingtest.FuncsOf(b), Authorizer: authorizer})
	require.NoError(t, err)
	defer s.Close(context.Background())
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	before, told := authorizer.PolicyHash(), 0
	var last error
	me := authorizer.Caller("test", nil, nil).With("me")
	for events, err := range s.Watch(t.Context(), me, watchAction, backend.WatchQuery{Prefix: "mine/"}) {
		last = err
		if err != nil {
			break
		}
		told += len(events.All)
		if told > 0 {
			t.Fatalf("got %+v; want no more events", events)
		}
		write("yours/")
		for authorizer.PolicyHash() == before {
			time.Sleep(time.Millisecond)
		}
		if _, err := client.Mutex("mine/x").Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if !errors.Is(last, lockapi.ErrForbidden) || !strings.Contains(last.Error(), "mine/") {
		t.Errorf("got %v; want ErrForbidden that names the prefix", last)
	}
}
