package operator

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// HTTP requests carry the client's certificate and auth token, and never follow a redirect
// elsewhere.
func TestRequestsUseClientCredentials(t *testing.T) {
	authority, err := pki.NewCA(pki.Days(2))
	require.NoError(t, err)
	save := func(p pki.Pair, err error) certs.Files {
		t.Helper()
		require.NoError(t, err)
		files, err := certdir.Save(t.TempDir(), p, authority)
		require.NoError(t, err)
		return files
	}
	node, client := save(authority.Node("n1", []string{"127.0.0.1"}, pki.Days(1))),
		save(authority.Client("ops", pki.Days(1)))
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
	c, err := Open([]string{endpoint}, remote.Options{TLS: client, AuthTokenFile: token})
	require.NoError(t, err)
	defer c.Close()
	answer, err := c.Get(t.Context(), endpoint, "/v1/x?a=b", http.Header{"Accept": {"text/plain"}})
	require.NoError(t, err)
	defer answer.Body.Close()
	if got, err := io.ReadAll(answer.Body); err != nil || string(got) != "/v1/x?a=b ops Bearer secret text/plain" {
		t.Errorf("got %q, %v; want %q", got, err, "/v1/x?a=b ops Bearer secret text/plain")
	}
}

// A distantConn appears to lead to another host.
type distantConn struct{ net.Conn }

func (distantConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// Where a host name leads is known only after dialing it.
func TestAuthTokenIsNotSentToDistantName(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("secret"), 0o600))
	distant := func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		return distantConn{near}, far.Close()
	}
	c, err := Open([]string{"a:1"}, remote.Options{AuthTokenFile: token, Dial: distant})
	require.NoError(t, err)
	defer c.Close()
	_, err = c.StatusAt(t.Context(), "a:1")
	assert.ErrorIs(t, err, dial.ErrClear)
}

// The client sends nothing after its request, because a node would not read it.
func TestClosesSilently(t *testing.T) {
	fleet := certs.Fleet{Key: []byte(strings.Repeat("k", 32))}
	node, err := fleet.Node("n1")
	require.NoError(t, err)
	client, err := fleet.Client("ops")
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	unread := make(chan []byte, 1)
	go func() {
		raw, err := listener.Accept()
		if err != nil {
			return
		}
		defer raw.Close()
		secure := tls.Server(raw, node.Accept(new(tls.ClientHelloInfo)))
		_, _ = http.ReadRequest(bufio.NewReader(secure)) // the client notices a failure
		_, _ = io.WriteString(secure, "HTTP/1.1 204 No Content\r\n\r\n")
		rest, _ := io.ReadAll(raw)
		unread <- rest
	}()
	endpoint := listener.Addr().String()
	c, err := Open([]string{endpoint}, remote.Options{Credentials: client})
	require.NoError(t, err)
	response, err := c.Get(t.Context(), endpoint, "/", nil)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	if rest := <-unread; len(rest) > 0 {
		t.Errorf("got %d bytes after the request; want none", len(rest))
	}
}
