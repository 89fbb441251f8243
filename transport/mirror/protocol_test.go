package mirror_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/mirror"
)

func configWith(t *testing.T, p mirror.Protocol) server.Config {
	return server.Config{
		Node: cluster.Config{
			ID: "a", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond,
		},
		Protocols: []server.Protocol{p}, PublicHandler: true,
	}
}

func TestInvalidFields(t *testing.T) {
	for _, url := range []string{"", "redis://:secret@host:port", "redis://:secret@host?mode=cluster"} {
		err := configWith(t, mirror.Protocol{URL: url, Publish: []string{"*"}}).Validate()
		require.ErrorAs(t, err, new(*cluster.ConfigError), url)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestMistypedPrefixes(t *testing.T) {
	for _, prefix := range []string{"lock:*", "*:lock", " lock:"} {
		p := mirror.Protocol{URL: "redis://host", Publish: []string{prefix}}
		require.ErrorContains(t, p.Validate(), "only the start of the names", prefix)
	}
}

// Without Redis, a server grants locks, and reports the problem.
func TestUnreachableRedis(t *testing.T) {
	s, err := server.Open(configWith(t, mirror.Protocol{URL: "redis://:secret@127.0.0.1:1", Publish: []string{"*"}}))
	require.NoError(t, err)
	defer s.Abort()
	require.NoError(t, s.Node().WaitHealthy(t.Context()))
	_, err = s.Client().Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	kit.WaitFor(t, "there is a finding", func() bool {
		page := httptest.NewRecorder()
		s.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost/v1/findings", nil))
		require.NotContains(t, page.Body.String(), "secret")
		return strings.Contains(page.Body.String(), "cannot mirror to Redis at 127.0.0.1:1")
	})
}
