package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

func newCA(t *testing.T) *pki.CA {
	t.Helper()
	a, err := pki.NewCA(pki.Days(9))
	require.NoError(t, err)
	return a
}

// saved writes a certificate to files.
func saved(t *testing.T, a *pki.CA, pair pki.Pair, err error) certs.Files {
	t.Helper()
	require.NoError(t, err)
	files, err := certdir.Save(filepath.Join(t.TempDir(), "files"), pair, a)
	require.NoError(t, err)
	return files
}

// nodeCredentials returns credentials for a node on loopback, issued by a.
func nodeCredentials(t *testing.T, a *pki.CA, id string) *certs.Credentials {
	t.Helper()
	pair, err := a.Node(id, []string{"127.0.0.1"}, pki.Days(1))
	c, err := certs.OpenNode(nil, saved(t, a, pair, err), id, "127.0.0.1")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// clientCredentials loads credentials without the checks for a node.
func clientCredentials(t *testing.T, files certs.Files) *certs.Credentials {
	t.Helper()
	c, err := certs.OpenClient(nil, files)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// Inside TLS, each connection reaches its protocol's listener with its client's certificate. One
// that does not match its ALPN result is closed.
func TestSecureRouting(t *testing.T) {
	a := newCA(t)
	p := openPort(t, Options{Credentials: nodeCredentials(t, a, "b")})
	listeners := map[string]net.Listener{
		"grpc": p.Listener(GRPC), "http": p.Listener(HTTP), "resp": p.Listener(RESP), "node": p.NodeListener(),
	}
	pair, err := a.Client("me", pki.Days(1))
	named := saved(t, a, pair, err)
	for _, c := range []struct {
		offers []string
		text   string
		want   string // "" means that it is closed
	}{
		{[]string{"h2"}, preface, "grpc"},
		{[]string{"h2", "http/1.1"}, "GET / HTTP/1.1\r\n\r\n", "http"},
		{nil, "GET / HTTP/1.1\r\n\r\n", "http"},
		{nil, "*1\r\n$4\r\nPING\r\n", "resp"},
		{nil, preface, "grpc"},
		{[]string{"http/1.1"}, "*1\r\n$4\r\nPING\r\n", ""},
		{[]string{"h2"}, "GET / HTTP/1.1\r\n\r\n", ""},
		{nil, "LKD1R", ""}, // so that a client cannot open a node stream
	} {
		for _, files := range []certs.Files{{CA: named.CA}, named} {
			config := clientCredentials(t, files).Call("127.0.0.1")
			config.NextProtos = c.offers
			nc, err := tls.Dial("tcp", p.Addr().String(), config)
			if err != nil {
				t.Fatalf("%v: got %v; want no error", c, err)
			}
			if _, err := io.WriteString(nc, c.text); err != nil {
				t.Fatal(err)
			}
			if c.want == "" {
				_ = nc.SetReadDeadline(time.Now().Add(SniffTimeout))
				if answer, err := io.ReadAll(nc); len(answer) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("%v: got %q, %v; want a closed connection without a response", c, answer, err)
				}
				_ = nc.Close()
				continue
			}
			got, err := listeners[c.want].Accept()
			require.NoError(t, err)
			text := make([]byte, len(c.text))
			if _, err := io.ReadFull(got, text); err != nil || string(text) != c.text {
				t.Errorf("%v: got %q, %v; want %q", c, text, err, c.text)
			}
			accepted := got.(*conn)
			if cert := accepted.PeerCertificate(); !accepted.Secure() || (cert != nil) != (files == named) ||
				cert != nil && cert.Subject.CommonName != "me" {
				t.Errorf("%v: secure %v, %v", c, accepted.Secure(), cert)
			}
			_, _ = got.Close(), nc.Close()
		}
	}
}

// callHealth makes a gRPC call to a port that refuses it, and returns the number of connections
// that the port accepted. The refusal's timeout runs in virtual time.
func callHealth(t *testing.T, o Options) (accepted uint64, err error) {
	withPipePort(t, o, func(t *testing.T, p *Port, l *pipeListener) {
		dial := func(context.Context, string) (net.Conn, error) { return l.dial(), nil }
		client, dialErr := grpc.NewClient("passthrough:///port", grpc.WithContextDialer(dial),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		if dialErr != nil {
			t.Fatal(dialErr)
		}
		defer client.Close()
		_, err = grpc_health_v1.NewHealthClient(client).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		accepted = p.Stats().Accepted
	})
	return accepted, err
}

// A TLS port refuses plaintext with an error in each protocol.
func TestPlaintextRefusals(t *testing.T) {
	o := Options{Credentials: nodeCredentials(t, newCA(t), "b")}
	p := openPort(t, o)
	const want = "this port needs TLS"

	response, err := http.Get("http://" + p.Addr().String() + "/")
	require.NoError(t, err)
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusBadRequest ||
		!strings.Contains(string(body), want) {
		t.Errorf("HTTP: %v %q %v", response, body, err)
	}
	line, err := bufio.NewReader(dialAndSend(t, p, "*1\r\n$4\r\nPING\r\n")).ReadString('\n')
	if err != nil || !strings.HasPrefix(line, "-ERR ") || !strings.Contains(line, want) {
		t.Errorf("RESP: %q %v", line, err)
	}
	_, err = callHealth(t, o)
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), want) {
		t.Errorf("gRPC: %v", err)
	}
	address := p.Addr().String()
	if _, err := Dial(t.Context(), TCP{}, address, KindRaft, nodeA, someKey, nil, nil); !errors.Is(err, ErrHandshake) ||
		!strings.Contains(err.Error(), "TLS") {
		t.Errorf("a node: %v", err)
	}
}

// Besides the cluster key, each node needs a certificate for the ID that it claims, from a CA that
// its peer trusts.
func TestNodeCertificates(t *testing.T) {
	ours, other := newCA(t), newCA(t)
	node := func(a *pki.CA, id string, valid pki.Period) certs.Files {
		pair, err := a.Node(id, nil, valid)
		return saved(t, a, pair, err)
	}
	right := node(ours, "a", pki.Days(1))
	pair, err := ours.Client("a", pki.Days(1))
	client := saved(t, ours, pair, err)
	foreign := node(other, "a", pki.Days(1))
	foreign.CA = right.CA
	now := time.Now()
	for what, c := range map[string]struct {
		acceptor string // the ID in its certificate; it claims to be b
		files    certs.Files
		key      Key
		want     string // a substring of the error, or "" for success
	}{
		"all is right":        {"b", right, someKey, ""},
		"no certificate":      {"b", certs.Files{CA: right.CA}, someKey, "certificate required"},
		"a client's":          {"b", client, someKey, "bad certificate"},
		"another node's":      {"b", node(ours, "c", pki.Days(1)), someKey, "for node c, not for node a"},
		"another authority's": {"b", foreign, someKey, "unknown certificate authority"},
		"expired": {"b", node(ours, "a", pki.Period{From: now.AddDate(0, 0, -2), Until: now.AddDate(0, 0, -1)}),
			someKey, "expired"},
		"not valid yet": {"b", node(ours, "a", pki.Period{From: now.AddDate(0, 0, 1), Until: now.AddDate(0, 0, 2)}),
			someKey, "not valid yet"},
		"another key":     {"b", right, otherKey, ErrKey.Error()},
		"another answers": {"c", right, someKey, "for node c, not for node b"},
		"authority unknown": {"b", certs.Files{CA: otherCA(t, other), Cert: right.Cert, Key: right.Key}, someKey,
			"unknown authority"},
	} {
		p := openPort(t, Options{Credentials: nodeCredentials(t, ours, c.acceptor)})
		accepted := make(chan error, 1)
		nodes := p.NodeListener()
		go func() {
			nc, err := nodes.Accept()
			if err == nil {
				var stream *Conn
				if stream, err = Accept(context.Background(), nc, fixedIdentity(nodeB), someKey, nil); err == nil {
					_ = stream.Close()
				}
			}
			accepted <- err
		}()
		stream, err := Dial(t.Context(), TCP{}, p.Addr().String(), KindRaft, nodeA, c.key, clientCredentials(t, c.files), nil)
		var theirs error
		if err == nil {
			theirs = <-accepted
			_, _ = stream.Close(), p.Close()
		} else {
			_ = p.Close() // a connection might never have reached Accept
			theirs = <-accepted
		}
		if c.want == "" && (err != nil || theirs != nil) ||
			c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v; the other side: %v", what, err, theirs)
		}
	}
}

func otherCA(t *testing.T, a *pki.CA) string {
	t.Helper()
	files, err := certdir.SaveCA(filepath.Join(t.TempDir(), "ca"), a)
	require.NoError(t, err)
	return files.CA
}

// onlyWrites is a connection whose reads fail.
type onlyWrites struct{ net.Conn }

func (*onlyWrites) Read([]byte) (int, error) { return 0, io.EOF }
