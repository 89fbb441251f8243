package resp

import (
	"net"
	"testing"

	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/internal/testing/accesstest"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// A policy would replace the password check.
func TestPasswordWithPolicy(t *testing.T) {
	guard := accesstest.Open(t,
		"identities: [{name: a, tokens: ["+access.HashToken("a")+"], rules: [{prefix: k, rights: [read]}]}]\n")
	svc, err := service.New(newBackend(t), service.Options{Guard: guard})
	require.NoError(t, err)
	defer svc.Close(t.Context())
	s := New(svc, Options{Authenticate: func(_, _ string) bool { return false }})
	require.NoError(t, s.Shutdown(t.Context())) // so that Serve returns in any case
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	if s.Serve(l) == nil {
		t.Error("it serves")
	}
}
