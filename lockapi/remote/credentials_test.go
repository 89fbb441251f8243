package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// Without encryption, an auth token is only sent to this host. A file without one fails
// immediately.
func TestPlaintextAuthTokenStaysLocal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	for _, c := range []struct{ token, endpoint, want string }{
		{"t", "127.0.0.1:1", ""}, {"t", "[::1]:1", ""}, {"t", "localhost:1", ""},
		{"t", "192.0.2.1:1", "unencrypted"}, {"t", "0.0.0.0:1", "unencrypted"},
		{"", "127.0.0.1:1", "contains no auth token"}, {"two words", "127.0.0.1:1", "contains no auth token"},
		{"line\r\nbreak", "127.0.0.1:1", "contains no auth token"},
	} {
		require.NoError(t, os.WriteFile(file, []byte(c.token+"\n"), 0o600))
		b, err := Open([]string{c.endpoint}, Options{AuthTokenFile: file})
		if err == nil {
			_ = b.Close()
		}
		if (err == nil) != (c.want == "") ||
			err != nil && (!errors.Is(err, lockapi.ErrInvalid) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q to %s: %v", c.token, c.endpoint, err)
		}
	}
	_, err := Open([]string{"127.0.0.1:1"}, Options{AuthTokenFile: file + "x"})
	assert.ErrorIs(t, err, lockapi.ErrInvalid, "a missing file")
}

// An auth token is only sent unencrypted to this host: an eavesdropper on any network, even a
// private one, could use it.
func TestAuthTokenInClear(t *testing.T) {
	clear, secured := Options{AuthTokenFile: "token"}, Options{AuthTokenFile: "token", TLS: certs.Files{CA: "ca"}}
	for address, may := range map[string]bool{
		"127.0.0.1": true, "::1": true, "10.0.0.1": false, "192.168.0.1": false, "169.254.0.1": false, "fd00::1": false,
		"203.0.113.1": false,
	} {
		ip := net.ParseIP(address)
		if err := clear.checkClear(ip); (err == nil) != may {
			t.Errorf("%s in clear: %v", address, err)
		}
		if err := secured.checkClear(ip); err != nil {
			t.Errorf("%s with TLS: %v", address, err)
		}
	}
}

// A distantConn appears to lead to another host.
type distantConn struct{ net.Conn }

func (distantConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// Where a host name leads is known only after dialing it.
func TestAuthTokenIsNotSentToDistantName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	o := Options{AuthTokenFile: file, Dial: func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		return distantConn{near}, far.Close()
	}}
	replaceFile(t, o.AuthTokenFile, "secret")
	_, err := (&Backend{options: o}).statusAt(t.Context(), "a:1", "a:1")
	assert.ErrorIs(t, err, dial.ErrClear)
}

// A policyFile is the policy of all nodes of a world.
type policyFile struct {
	t          *testing.T
	path       string
	authorizer *access.Authorizer
	only       string // the prefix of the names that the identity may use
}

// setPolicy restarts all nodes with a policy that assigns these auth tokens to one identity.
func (w *world) setPolicy(tokens ...string) *policyFile {
	w.t.Helper()
	p := &policyFile{t: w.t, path: filepath.Join(w.t.TempDir(), "policy.yaml")}
	p.write(tokens)
	var err error
	p.authorizer, err = access.Open(access.Options{Policy: p.path})
	require.NoError(w.t, err)
	w.t.Cleanup(p.authorizer.Close)
	for _, n := range w.nodes {
		n.stop()
		n.authorizer = p.authorizer
		n.start()
	}
	return p
}

func (p *policyFile) write(tokens []string) {
	p.t.Helper()
	hashes := make([]string, len(tokens))
	for i, token := range tokens {
		hashes[i] = access.HashAuthToken(token)
	}
	text := fmt.Sprintf("identities:\n  - name: app\n    auth-tokens: [%s]\n    rules: [{prefix: %q, "+
		"rights: [acquire, read]}]\n", strings.Join(hashes, ", "), p.only)
	replaceFile(p.t, p.path, text)
}

// change gives the identity these auth tokens, and returns when the nodes know one and no longer
// know the other.
func (p *policyFile) change(known, unknown string, tokens ...string) {
	p.t.Helper()
	p.write(tokens)
	until(p.t, "the nodes have the new policy", func() bool { return p.knows(known) && !p.knows(unknown) })
}

func (p *policyFile) knows(token string) bool {
	return p.authorizer.Anonymous("test").With(token).Known()
}

func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path+".new", []byte(text), 0o600))
	require.NoError(t, os.Rename(path+".new", path))
}

// An operator rotates a connected client's auth token in the documented order. The client sees no
// denial, whichever request it sends first, and keeps its session.
func TestAuthTokenIsReplaced(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	policy := w.setPolicy("t0")
	file := filepath.Join(t.TempDir(), "token")
	replaceFile(t, file, "t0\n")
	b := w.open(Options{AuthTokenFile: file}, 0, 1)
	u, idle := w.user(b, 1), w.user(b, 2)
	events := u.attach()
	renewals := api.Seq(0)
	renew := func() {
		t.Helper()
		renewals++
		if r := u.do(api.Command{Op: api.OpRenew, Session: u.id, Seq: renewals}); r.Status != api.StatusOK {
			t.Errorf("renew: %+v", r)
		}
	}
	for i, first := range []func(){
		renew,
		func() { // the session is not attached on the current link
			if r := idle.do(idle.acquire("x")); r.Status != api.StatusOK {
				t.Errorf("acquire: %+v", r)
			}
		},
		func() {
			if _, err := b.Inspect(t.Context(), backend.Query{Name: "x"}); err != nil {
				t.Errorf("inspect: %v", err)
			}
		},
	} {
		old, next := fmt.Sprint("t", i), fmt.Sprint("t", i+1)
		replaceFile(t, file, next+"\n")
		renew() // the nodes do not know the new auth token yet
		policy.change(next, "unused", old, next)
		renew()
		policy.change(next, old, next)
		first()
		renew()
	}

	// A denial that is not caused by an old auth token is returned to the caller.
	policy.change("other", "t3", "other")
	for _, text := range []string{"t3\n", "two words\n"} {
		replaceFile(t, file, text)
		if _, err := b.Do(t.Context(), u.acquire("y")); !is(err, lockapi.ErrForbidden) || is(err, lockapi.ErrUnknown) {
			t.Errorf("with an auth token that the nodes do not know: %v", err)
		}
		if _, err := b.Inspect(t.Context(), backend.Query{Name: "y"}); !is(err, lockapi.ErrForbidden) {
			t.Errorf("with an auth token that the nodes do not know: %v", err)
		}
	}
	select {
	case o, open := <-events:
		t.Errorf("the session has not lasted: %+v, %v", o, open)
	default:
	}
}

// A client is denied a name, and its file contains an auth token that the nodes do not know. It
// keeps the link on which they recognize it.
func TestWrongAuthTokenInFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	policy := w.setPolicy("t")
	file := filepath.Join(t.TempDir(), "token")
	replaceFile(t, file, "t")
	b := w.open(Options{AuthTokenFile: file}, 0, 1)
	u := w.user(b, 1)
	policy.only = "mine/"
	policy.change("new", "unused", "t", "new")
	replaceFile(t, file, "wrong")
	for range 2 {
		if _, err := b.Do(t.Context(), u.acquire("x")); !is(err, lockapi.ErrForbidden) {
			t.Errorf("acquire: %v", err)
		}
		if _, err := b.Inspect(t.Context(), backend.Query{Name: "x"}); !is(err, lockapi.ErrForbidden) {
			t.Errorf("inspect: %v", err)
		}
		if r := u.do(u.acquire("mine/x")); r.Status != api.StatusOK {
			t.Errorf("acquire: %+v", r)
		}
	}
}

// The nodes no longer accept a client's old auth token, and it cannot connect with the new one. It
// gets refusals until it can.
func TestNoLinkWithNewAuthToken(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	policy := w.setPolicy("old")
	file := filepath.Join(t.TempDir(), "token")
	replaceFile(t, file, "old")
	var refuse atomic.Bool
	b := w.open(Options{AuthTokenFile: file, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		if refuse.Load() {
			return nil, errors.New("no new connections")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}}, 0)
	u := w.user(b, 1)
	refuse.Store(true)
	replaceFile(t, file, "new")
	policy.change("new", "old", "new")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 2 {
		if _, err := b.Do(ctx, u.acquire("x")); !is(err, lockapi.ErrForbidden) {
			t.Errorf("acquire: %v", err)
		}
		if _, err := b.Inspect(ctx, backend.Query{Name: "x"}); !is(err, lockapi.ErrForbidden) {
			t.Errorf("inspect: %v", err)
		}
	}
	refuse.Store(false)
	until(t, "the new auth token is used", func() bool {
		_, err := b.Inspect(t.Context(), backend.Query{Name: "x"})
		return err == nil
	})
	if r := u.do(u.acquire("x")); r.Status != api.StatusOK {
		t.Errorf("acquire: %+v", r)
	}
}

// A node executes a command but does not respond. When the client reconnects, a new policy denies
// it, so it cannot learn whether the command took effect.
func TestForbiddenAfterItWasSent(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	w.nodes[0].setFault(notResponding, nil)
	before := w.nodes[0].commands()
	failed := make(chan error, 1)
	c := u.acquire("x")
	go func() {
		_, err := b.Do(context.Background(), c)
		failed <- err
	}()
	until(t, "the command is sent", func() bool { return w.nodes[0].commands() > before })
	w.setPolicy("another")
	if err := <-failed; !is(err, lockapi.ErrForbidden, lockapi.ErrUnknown) {
		t.Errorf("got %v; want ErrForbidden and ErrUnknown", err)
	}
}

// A client can also be identified by its certificate.
func TestCertificateIsReplaced(t *testing.T) {
	t.Parallel()
	authority, err := pki.NewCA(pki.Days(2))
	require.NoError(t, err)
	issue := func(name string) certs.Files {
		t.Helper()
		pair, err := authority.Client(name, pki.Days(1))
		require.NoError(t, err)
		files, err := certdir.Save(t.TempDir(), pair, authority)
		require.NoError(t, err)
		return files
	}
	files, next := issue("old"), issue("new")
	b, err := Open([]string{"127.0.0.1:1"}, Options{TLS: files})
	require.NoError(t, err)
	defer b.Close()
	shown, err := b.options.identity()
	if err != nil || shown.certificate == nil {
		t.Fatalf("got %+v, %v; want a certificate", shown, err)
	}
	if b.isReplaced(shown) {
		t.Error("replaced by the same certificate")
	}
	for from, to := range map[string]string{next.Cert: files.Cert, next.Key: files.Key} {
		require.NoError(t, os.Rename(from, to))
	}
	until(t, "the certificate is replaced", func() bool { return b.isReplaced(shown) })
}

// The nodes restart with a policy that omits a client that holds one lock and waits for another.
func TestFirstPolicyForbidsAClient(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	holder := w.user(w.machine, 1)
	holder.do(holder.acquire("wanted"))
	const ttl = 5 * time.Second // longer than any pause on a busy host
	client, err := lockapi.New(w.open(Options{}, 0, 1), lockapi.Options{TTL: ttl})
	require.NoError(t, err)
	defer client.Close(t.Context())
	held, err := client.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	waits := client.Mutex("wanted").AcquireAsync(t.Context())
	_, err = waits.Position(t.Context())
	require.NoError(t, err)
	w.setPolicy("another")
	if _, err := waits.Result(); !is(err, lockapi.ErrForbidden) {
		t.Errorf("the acquire that waits: %v", err)
	}
	<-held.Done()
	if _, err := client.Mutex("y").Acquire(t.Context()); !is(err, lockapi.ErrForbidden) {
		t.Errorf("another acquire: %v", err)
	}
}

func TestLongRunningClientWarnsAndPresentsItsRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := pki.NewCA(pki.Days(999))
		require.NoError(t, err)
		save := func(pair pki.Pair, err error) certs.Files {
			require.NoError(t, err)
			files, err := certdir.Save(t.TempDir(), pair, ca)
			require.NoError(t, err)
			return files
		}
		own, err := certs.OpenNode(nil, save(ca.Node("n1", []string{"a"}, pki.Days(99))), "n1", "")
		require.NoError(t, err)
		defer own.Close()
		pipe := bufconn.Listen(1 << 16)
		port := transport.NewPort(pipe, transport.Options{Credentials: own})
		t.Cleanup(func() { _ = port.Close() })
		serveAlone(t, port.Listener(transport.GRPC))

		until := time.Now().Add(30*24*time.Hour + time.Minute)
		files := save(ca.Client("app", pki.Period{From: until.AddDate(-1, 0, 0), Until: until}))
		b := openInMemory(t, pipe, Options{TLS: files})
		newClient := func() (warnings func() int) {
			var log kit.LogBuffer
			client, err := lockapi.New(b, lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			require.NoError(t, err)
			t.Cleanup(func() { _ = client.Close(context.Background()) })
			synctest.Wait()
			return func() int { return strings.Count(log.String(), "the certificate of this client expires") }
		}
		first := newClient()
		assert.Zero(t, first())
		pass(3 * time.Minute)
		assert.Equal(t, 1, first())
		assert.Equal(t, 1, newClient()())

		link, year := b.responsiveLink(), pki.Days(365)
		renewed, err := ca.Client("app", year)
		require.NoError(t, err)
		replaceFile(t, files.Cert, string(renewed.Cert))
		replaceFile(t, files.Key, string(renewed.Key))
		pass(2 * time.Minute)
		assert.Zero(t, newClient()())
		seen := port.ClientCertificates()
		require.Len(t, seen, 1, "the node has not seen the renewal")
		require.WithinDuration(t, year.Until, seen[0].Until, 0, "the node has not seen the renewal")
		require.NotNil(t, link, "the link was replaced")
		require.Same(t, link, b.responsiveLink(), "the link was replaced")
	})
}
