package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
)

func TestSettingsComeFromFlagsOrFile(t *testing.T) {
	t.Setenv("LOCKD_CONFIG", os.DevNull)
	file := filepath.Join(t.TempDir(), "client.json")
	const text = `{"endpoints": ["a:1"], "ca": "/a", "cert": "/c", "key": "/k", "auth-token-file": "/t"}`
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	for _, line := range []string{
		"--config " + file, "--endpoints a:1 --ca /a --cert /c --key /k --auth-token-file /t",
	} {
		s := configured(t, line)
		if s.String() != "lockd://a:1" || s.tls != (certs.Files{CA: "/a", Cert: "/c", Key: "/k"}) ||
			s.authTokenFile != "/t" {
			t.Errorf("%s: got %+v; want the endpoint, TLS files and auth token file", line, *s)
		}
	}
	require.NoError(t, os.WriteFile(file, []byte(`{"backend": "local:///a"}`), 0o600))
	require.Equal(t, "local:///a", configured(t, "--config "+file).String(), "the file's backend is ignored")
}

func TestServicesThatCannotBeRead(t *testing.T) {
	t.Setenv("LOCKD_CONFIG", os.DevNull)
	for line, want := range map[string]string{
		"--endpoints redis://u:secret@h:1":                 "HOST:PORT: a URL belongs",
		"--endpoints https://h:1":                          "without http://",
		"--backend lockd://h:1 --ca a":                     "are for --endpoints",
		"--backend local://" + t.TempDir():                 "no process has used",
		"--auth-token-file /no/such":                       "the auth token file: no such file",
		"--ca /no/such --cert /no/such --key /no/such":     "/no/such",
		"--backend lockd://h:1 --auth-token-file /no/such": "the auth token file: no such file",
	} {
		err := configured(t, line).Read(t.Context(), func(context.Context, backend.Backend) error { return nil })
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}

func TestWebSendsAuthToken(t *testing.T) {
	t.Setenv("LOCKD_CONFIG", os.DevNull)
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte("secret"), 0o600))
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Received", r.Header.Get("Authorization"))
	}))
	defer node.Close()
	for _, flag := range []string{"--endpoints ", "--backend lockd://"} {
		nodes, err := configured(t, flag+node.Listener.Addr().String()+" --auth-token-file "+file).Operator()
		require.NoError(t, err)
		response, err := nodes.Get(t.Context(), nodes.Endpoints()[0], "/", http.Header{})
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		nodes.Close()
		require.Equal(t, "Bearer secret", response.Header.Get("Received"), flag+" sends no auth token")
	}
}
