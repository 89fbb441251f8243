package server

import (
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/cluster"
)

// Browsers can use the configured host names and the node's own, and no others.
func TestBrowserHosts(t *testing.T) {
	t.Parallel()
	c := Config{Node: cluster.Config{Credentials: credentials(t)}, PublicHandler: true}
	c.Hosts = []string{"proxy.example.com"}
	s := start(t, c)
	for name, want := range map[string]bool{"proxy": true, "locks": true, "other": false} {
		r := httptest.NewRequest("GET", "https://"+name+".example.com/ui", nil)
		r.Header.Set("Sec-Fetch-Site", "none")
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if (w.Code == 200) != want {
			t.Errorf("%s: status %d", r.Host, w.Code)
		}
	}
	got := hosts(cluster.Config{Advertise: "a.example.com:1", Listen: "b.example.com:1"}, s.port)
	if !slices.Contains(got, "a.example.com") || !slices.Contains(got, "b.example.com") {
		t.Errorf("the names in the node's addresses are missing from %q", got)
	}
}

func TestOptionsReachTheNodeAndProtocols(t *testing.T) {
	t.Parallel()
	c := Config{Node: cluster.Config{Credentials: credentials(t)}, PolicyFile: readerPolicy(t)}
	registered := false
	c.RegisterGRPC = func(grpc.ServiceRegistrar) { registered = true }
	s := start(t, c)
	require.True(t, registered, "the program's gRPC services are not registered")
	status, err := s.Admin().Status(t.Context())
	require.NoError(t, err)
	require.NotEmpty(t, status.Condition.Policy, "the status lacks the policy's hash")
	until := s.counts(t.Context())[0].(counts).Until
	require.WithinDuration(t, c.Node.Credentials.Until(), until, 0, "the metrics lack the certificate's expiry")
}

func TestStatusReportsAPolicyThatFailsToReload(t *testing.T) {
	t.Parallel()
	c := alone(t, Config{PolicyFile: readerPolicy(t)})
	s := new(Server)
	synctest.Test(t, func(t *testing.T) { // the authorizer polls its file
		require.NoError(t, s.openAuthorizer(&c))
		defer s.audit.Close()
		defer s.authorizer.Close()
		require.NoError(t, os.Remove(c.PolicyFile))
		time.Sleep(time.Minute)
	})
	require.NoError(t, s.openNode(&c))
	t.Cleanup(func() {
		_ = s.node.Abort()
		_ = s.port.Close()
	})
	status, err := s.node.Admin().Status(t.Context())
	require.NoError(t, err)
	require.Contains(t, status.Condition.Files, "policy", "the status lacks the policy's failure")
}

func TestZeroConfigNamesAField(t *testing.T) {
	var field *cluster.FieldError
	_, err := Open(Config{})
	require.ErrorAs(t, err, &field)
	require.Equal(t, "Listen", field.Field)

	_, err = cluster.Open(cluster.Config{})
	require.ErrorAs(t, err, &field)
	require.Equal(t, "ID", field.Field)
	require.NotImplements(t, (*error)(nil), *field, "errors.AsType[FieldError] would compile, and never match")
}
