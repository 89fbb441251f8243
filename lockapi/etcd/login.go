package etcd

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// tokenSpread is how long a new auth token is kept even if it is refused. A member learns of it
	// through Raft, and would know the next one no sooner.
	tokenSpread = 500 * time.Millisecond
	// refusalsMax is how often a request is sent while its token is refused. The pauses add up to
	// more than tokenSpread.
	refusalsMax = 9
	// passwordPauseMin and passwordPauseMax bound the pause after a wrong password.
	passwordPauseMin, passwordPauseMax = 250 * time.Millisecond, 5 * time.Second
)

// An account logs in for its first request, and again only when its auth token is refused. A login
// costs etcd a bcrypt check and a Raft entry, and etcd's client would log in for every stream. A
// nil account never logs in.
type account struct {
	user, password string
	auth           pb.AuthClient

	mu    sync.Mutex // guards the fields below
	last  *login
	token string // from the last successful login; empty if authentication is disabled
}

// A login is one attempt, which all requests share. account.mu guards it until done is closed.
type login struct {
	done     chan struct{}
	err      error
	needless bool      // authentication was disabled
	failures int       // in a row, including this one
	keep     time.Time // no other login starts earlier; zero until done
}

// do calls ask once logged in, and again while etcd refuses the token. Such a request has no
// effect.
func (a *account) do(ctx context.Context, ask func() error) error {
	if a == nil {
		return ask()
	}
	var rejected *login
	for n := 0; ; n++ {
		l := a.current(rejected)
		select {
		case <-l.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		if l.err != nil {
			return l.err
		}
		err := ask()
		if !l.outdatedBy(err) {
			return err
		}
		if n+1 == refusalsMax || !wait.For(ctx, nil, backend.PauseAfter(nil, n)) {
			// The password was right, so this must not pass for a permanent error.
			return status.Error(codes.Unavailable, "a member refuses the login: "+rpctypes.ErrorDesc(err))
		}
		rejected = l
	}
}

// current returns the login to use. It replaces one that has failed or was rejected.
func (a *account) current(rejected *login) *login {
	a.mu.Lock()
	defer a.mu.Unlock()
	failures := 0
	if l := a.last; l != nil {
		if l != rejected && l.err == nil || time.Now().Before(l.keep) {
			return l
		}
		failures = l.failures
	}
	l := &login{done: make(chan struct{})}
	a.last = l
	go a.logIn(l, failures) // ends with the connection at the latest
	return l
}

// logIn outlives the request that has started it. Otherwise a busy etcd would check one password
// after another, for callers that have given up.
func (a *account) logIn(l *login, failures int) {
	ctx, cancel := context.WithTimeout(context.Background(), tryTimeout<<min(failures, 2))
	defer cancel()
	r, err := a.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: a.user, Password: a.password})
	a.mu.Lock()
	defer a.mu.Unlock()
	defer close(l.done)
	if err == nil || errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled) {
		a.token, l.keep = r.GetToken(), time.Now().Add(tokenSpread)
		l.needless = err != nil
		return
	}
	pause := backend.PauseAfter(err, failures)
	if errors.Is(rpctypes.Error(err), rpctypes.ErrAuthFailed) {
		pause = wait.Backoff(failures, passwordPauseMin, passwordPauseMax)
	}
	l.err, l.failures, l.keep = err, failures+1, time.Now().Add(pause)
}

// outdatedBy reports whether a new login could help. Depending on the request and the version,
// etcd says so with different codes.
func (l *login) outdatedBy(err error) bool {
	if err == nil {
		return false
	}
	text := err.Error()
	// Without a token, etcd takes the common name of the client's certificate for the user.
	if l.needless && strings.Contains(text, "permission denied") {
		return true
	}
	return strings.Contains(text, "invalid auth token") || strings.Contains(text, "user name is empty") ||
		strings.Contains(text, "revision of auth store is old") || strings.Contains(text, "revision in header is old")
}

// withToken adds the auth token, if any, to a request's context.
func (a *account) withToken(ctx context.Context) context.Context {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, a.token)
}

// interceptUnary authenticates a request.
func (a *account) interceptUnary(
	ctx context.Context, method string, request, reply any, c *grpc.ClientConn, invoke grpc.UnaryInvoker,
	o ...grpc.CallOption,
) error {
	if method == pb.Auth_Authenticate_FullMethodName {
		return invoke(ctx, method, request, reply, c, o...)
	}
	return a.do(ctx, func() error { return invoke(a.withToken(ctx), method, request, reply, c, o...) })
}

// interceptStream gives a stream the current token, which it keeps for life. A refusal arrives
// later, so the stream's user must handle it.
func (a *account) interceptStream(
	ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return open(a.withToken(ctx), d, c, method, o...)
}
