package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport"
)

// TestUnreached: when the context ends, the error says what is wrong with each endpoint.
func TestUnreached(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: fmt.Errorf("connect: %w", syscall.ECONNREFUSED)}
	for _, tc := range []struct {
		second          error
		text            string
		failed, refused bool
	}{
		{refused, "b:1 (connection refused)", true, true},
		{&net.OpError{Op: "dial", Err: errors.New("no route")}, "b:1 (no route)", true, false},
		{io.ErrUnexpectedEOF, "b:1 (unexpected EOF)", true, false},
		{context.DeadlineExceeded, "b:1 (no response)", true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, err := Open([]string{"a:1", "b:1"}, Options{Dial: func(_ context.Context, address string) (net.Conn, error) {
				if address == "a:1" {
					return nil, refused
				}
				return nil, tc.second
			}})
			require.NoError(t, err)
			defer b.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, inspected := b.Inspect(ctx, backend.Query{Name: "x"})
			client, err := lockapi.New(b, lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			defer client.Close(ctx)
			again, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, acquired := client.Mutex("x").Acquire(again)
			for _, err := range []error{b.Reach(ctx), inspected, acquired} {
				var u *UnreachedError
				if !errors.As(err, &u) || !errors.Is(err, lockapi.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("got %v; want an UnreachedError with ErrUnavailable and the context's error", err)
				}
				if u.Failed() != tc.failed || u.Refused() != tc.refused || len(u.Endpoints) != 2 {
					t.Errorf("got %+v; want two endpoints, failed: %t, refused: %t", u, tc.failed, tc.refused)
				}
				if s := err.Error(); strings.Count(s, "a:1 (connection refused), "+tc.text) != 1 {
					t.Errorf("got %v; want each endpoint's error once", s)
				}
			}
		})
	}
}

// The error says nothing about an endpoint that has not been dialed yet.
func TestUnreachedBeforeDial(t *testing.T) {
	b := newAddressBook([]string{"a:1", "b:1"})
	b.noteDial("a:1", io.EOF)
	b.noteDial("c:1", io.EOF) // learned, not given
	u := &UnreachedError{Endpoints: b.failures(), cause: context.Canceled}
	if s := u.Error(); u.Failed() || u.Refused() || !strings.Contains(s, "a:1 (EOF), b:1:") || len(b.failed) != 1 {
		t.Errorf("got %v, %v; want only the dialed endpoint's error", s, b.failed)
	}
	b.noteDial("a:1", nil)
	u.Endpoints = b.failures()
	if s := u.Error(); strings.Contains(s, "(") {
		t.Errorf("got %v; want no endpoint's error", s)
	}
}

// The most specific cause wins, even if another node is merely down.
func TestLikelyCause(t *testing.T) {
	plaintext := new(Backend).refusalOf(status.Error(codes.FailedPrecondition, transport.GRPC.PlaintextRefusal))
	for _, c := range []struct {
		err  error
		want string
	}{
		{syscall.ECONNREFUSED, "is it running?"},
		{plaintext, "?ca=FILE in a URL"},
		{plaintext, "LOCKD_FLEET_KEY"},
		{dial.ErrClear, "?ca=FILE in a URL"},
		{new(certs.Credentials).Explain(errors.New("remote error: tls: expired certificate")),
			"check --ca, --cert and --key"},
		{status.Error(codes.Unimplemented, "unknown service lockd.v1.Lockd"), "etcd://b:1"},
		{status.Error(codes.Unavailable, "error reading server preface: EOF"), "is that the right port?"},
		{errors.New("tls: no application protocol"), "a proxy must pass gRPC"},
		{status.Error(codes.Unimplemented, "unexpected HTTP status code received from server: 404 (Not Found); "+
			"transport: received unexpected content-type"), "(Not Found)): a proxy must pass gRPC"},
		{syscall.ECONNRESET, "is that the right port?"},
		{&net.OpError{Err: &net.DNSError{Err: "no such host"}}, "check the host name"},
		{context.DeadlineExceeded, "firewall"},
		{status.Error(codes.Unavailable, transport.GRPC.Refusal), "use server.Open"},
	} {
		e := &UnreachedError{Endpoints: []EndpointError{{"a:1", dial.ErrSilent}, {"b:1", reason(c.err)}}}
		if text := e.Error(); !strings.Contains(text, c.want) || !strings.Contains(text, "a:1 (no response), b:1 (") {
			t.Errorf("%v: got %s; want %q, and both endpoints", c.err, text, c.want)
		}
	}
}

// Within two seconds, a client says why it hangs, even without a logger and if dials never return.
func TestOutageIsLogged(t *testing.T) {
	for _, given := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			log := new(kit.LogBuffer)
			o := lockapi.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}
			if !given {
				defer slog.SetDefault(slog.Default())
				slog.SetDefault(o.Logger)
				o.Logger = nil
			}
			b, err := Open([]string{"a:1"}, Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
				<-ctx.Done()
				return nil, io.ErrClosedPipe
			}})
			require.NoError(t, err)
			defer b.Close()
			client, err := lockapi.New(b, o)
			require.NoError(t, err)
			defer client.Close(t.Context())
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, err = client.Mutex("x").Acquire(ctx)
			const want = "no node was found at a:1 ("
			if !errors.Is(err, lockapi.ErrUnavailable) || !strings.Contains(err.Error(), want) ||
				!strings.Contains(log.String(), want) {
				t.Errorf("got %v\n%s\nwant ErrUnavailable with %q, also in the log", err, log, want)
			}
		})
	}
}

// When the nodes fail during a session, errors get the diagnosis, but an unknown outcome must not
// turn into "had no effect".
func TestOutageDuringSession(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	client, err := lockapi.New(b, lockapi.Options{TTL: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	defer client.Close(ended)
	grant, err := client.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	w.nodes[0].proxy.Close()
	kit.WaitFor(t, "a diagnosis", func() bool { return b.Diagnose() != nil })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := grant.Release(ctx); !errors.Is(err, lockapi.ErrUnknown) || errors.Is(err, lockapi.ErrUnavailable) ||
		!strings.Contains(err.Error(), "no node was found at "+w.nodes[0].proxy.Address()) {
		t.Errorf("got %v; want ErrUnknown with the diagnosis, and not ErrUnavailable", err)
	}
}

// The empty URL selects what the client configuration says, which can be another backend.
func TestOpenConfigured(t *testing.T) {
	w := newWorld(t, 1)
	file := filepath.Join(t.TempDir(), "client.json")
	for _, name := range []string{"ENDPOINTS", "BACKEND", "CA", "CERT", "KEY", "AUTH_TOKEN_FILE"} {
		t.Setenv("LOCKD_"+name, "")
	}
	t.Setenv("LOCKD_CONFIG", file)
	try := func(text string, timeout time.Duration) string {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		client, err := lockapi.Open(ctx, "", lockapi.Options{})
		if err == nil {
			defer client.Close(ctx)
			_, err = client.Inspect(ctx, "x")
		}
		return fmt.Sprint(err)
	}
	want := func(got, text string) {
		t.Helper()
		if !strings.Contains(got, text) {
			t.Errorf("%s; want %s", got, text)
		}
	}
	want(try(`{"endpoints": ["`+w.nodes[0].proxy.Address()+`"]}`, time.Minute), "<nil>")
	want(try(`{"backend": "mem://configured"}`, time.Minute), "<nil>")
	want(try(`{"endpoint": ["a:1"]}`, time.Minute), file+`: unknown key "endpoint"`)
	want(try(`{"ca": "missing.pem"}`, time.Minute), filepath.Join(filepath.Dir(file), "missing.pem"))
	want(try(`{"endpoints": ["127.0.0.1:1"]}`, time.Millisecond), "The client configuration is "+file)
	t.Setenv("LOCKD_ENDPOINTS", w.nodes[0].proxy.Address())
	want(try(`{"endpoints": ["127.0.0.1:1"]}`, time.Minute), "<nil>")
}
