package server

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/access"
)

func TestPathsSurviveChdir(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	admit := func(name string) {
		policy := "identities: [{name: " + name + ", auth-tokens: [" + access.HashAuthToken(name) +
			"], rules: [{prefix: '', rights: [read]}]}]\n"
		require.NoError(t, os.WriteFile(filepath.Join(home, "policy"), []byte(policy), 0o600))
	}
	admit("a")
	s, err := Open(Config{
		Node: cluster.Config{
			ID: "a", DataDir: "data", Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond,
		},
		PolicyFile: "policy", AuditFile: "audit",
	})
	require.NoError(t, err)
	defer s.Abort()

	t.Chdir(t.TempDir())
	require.NoError(t, s.node.Serving().CheckDataDir())

	first := s.authorizer.PolicyHash()
	admit("b")
	kit.WaitFor(t, "the new policy", func() bool { return s.authorizer.PolicyHash() != first })

	require.NoError(t, os.Remove(filepath.Join(home, "audit")))
	denied := httptest.NewRequest(http.MethodGet, "http://localhost/v1/locks/x", nil)
	s.Handler().ServeHTTP(httptest.NewRecorder(), denied)
	require.NoError(t, s.Abort())
	require.FileExists(t, filepath.Join(home, "audit"))
}
