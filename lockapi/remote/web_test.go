package remote

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// HTTP requests carry the client's certificate and token, and never follow a redirect elsewhere.
func TestWebUsesClientCredentials(t *testing.T) {
	authority, err := certs.NewCA(certs.Days(2))
	require.NoError(t, err)
	save := func(p certs.Pair, err error) certs.Files {
		t.Helper()
		require.NoError(t, err)
		files, err := p.Save(t.TempDir(), authority)
		require.NoError(t, err)
		return files
	}
	node, client := save(authority.Node("n1", []string{"127.0.0.1"}, certs.Days(1))),
		save(authority.Client("ops", certs.Days(1)))
	credentials, err := certs.OpenNode(nil, node, "n1", "")
	require.NoError(t, err)
	defer credentials.Close()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(http.StatusFound)
		_, _ = io.WriteString(w, strings.Join([]string{r.URL.String(), r.TLS.PeerCertificates[0].Subject.CommonName,
			r.Header.Get("Authorization"), r.Header.Get("Accept")}, " "))
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config,
		error) {
		return credentials.Accept(hello), nil
	}}
	server.StartTLS()
	defer server.Close()
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("secret\n"), 0o600))
	endpoint := server.Listener.Addr().String()
	web, err := OpenWeb([]string{endpoint}, Options{TLS: client, TokenFile: token})
	require.NoError(t, err)
	defer web.Close()
	answer, err := web.Get(t.Context(), endpoint, "/v1/x?a=b", http.Header{"Accept": {"text/plain"}})
	require.NoError(t, err)
	defer answer.Body.Close()
	if got, err := io.ReadAll(answer.Body); err != nil || string(got) != "/v1/x?a=b ops Bearer secret text/plain" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestWebWaitsLongerForMutations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(chan []byte)
		w, err := OpenWeb([]string{"a:1"}, Options{Dial: func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				request, _ := io.ReadAll(far)
				requests <- request
			}()
			return near, nil
		}})
		require.NoError(t, err)
		defer w.Close()
		began := time.Now()
		_, err = w.Post(t.Context(), "a:1", "/x")
		assert.ErrorIs(t, err, errSilent)
		wantEqual(t, time.Since(began), changeTimeout)
		request := string(<-requests)
		for _, want := range []string{"POST /x ", "Content-Type: application/json", "Connection: close"} {
			require.True(t, strings.Contains(request, want), request)
		}
		_, err = w.Get(t.Context(), "a:1", "/x", http.Header{})
		assert.ErrorIs(t, err, errSilent)
		wantEqual(t, time.Since(began), changeTimeout+webTimeout)
		<-requests
	})
}

func TestFilesAndCredentialsConflict(t *testing.T) {
	own, err := certs.Fleet{Key: []byte(strings.Repeat("a", 32))}.Client("me")
	require.NoError(t, err)
	_, err = Open([]string{"127.0.0.1:1"}, Options{TLS: certs.Files{CA: "ca.pem"}, Credentials: own})
	require.True(t, err != nil && strings.Contains(err.Error(), "either TLS or Credentials"), fmt.Sprint(err))
}
