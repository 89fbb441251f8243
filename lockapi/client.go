package lockapi

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A Client holds locks through a session with the service, which it renews in the background. It
// is safe for concurrent use, and a process needs only one. Commands from different goroutines
// take effect in no particular order.
//
// Connect, the first acquire or the first scheduled job opens the session. If the session is lost,
// so are all its grants, and the next acquire opens a new one.
type Client struct{ engine *session.Client }

// Open returns a client for the backend that rawURL names. The scheme selects the backend, whose
// package must be imported and documents the rest of the URL. Close also closes the backend. ctx
// applies only to this call.
//
// The empty URL selects the service that the lockd command would use, and needs package
// lockapi/remote. The settings come from LOCKD_* variables such as LOCKD_ENDPOINTS, and otherwise
// from the file in LOCKD_CONFIG, ~/.config/lockd/client.json or /etc/lockd/client.json. Without
// any, the endpoint is 127.0.0.1:7600. Any other URL ignores these settings.
//
// Open does not check that the service is reachable: later calls wait for it. If a cluster does not
// respond, Options.Logger and the errors of those calls say why. The error is ErrInvalid for a
// malformed URL, configuration file or options, and ErrUnsupported for an unknown scheme or a
// backend that does not meet Options.Require.
func Open(ctx context.Context, rawURL string, o Options) (*Client, error) {
	config := o.config()
	if err := config.Validate(); err != nil {
		return nil, wrapError("open", "", err)
	}
	b, err := backend.Open(ctx, rawURL)
	if err != nil {
		return nil, err
	}
	config.CloseBackend = true
	c, err := newClient(b, config)
	if err != nil {
		_ = b.Close()
	}
	return c, err
}

// New returns a client that uses b, such as the Backend of an embedded cluster.Node. It sends
// nothing, and Close leaves b open. The error is ErrInvalid for a nil b or, listing all of them,
// for invalid options. It is ErrUnsupported if b does not meet Options.Require.
func New(b backend.Backend, o Options) (*Client, error) {
	if b == nil {
		return nil, fmt.Errorf("lockapi: %w: the backend is nil", ErrInvalid)
	}
	return newClient(b, o.config())
}

func newClient(b backend.Backend, config session.Config) (*Client, error) {
	engine, err := session.NewClient(b, config)
	if err != nil {
		return nil, fmt.Errorf("lockapi: %w", err)
	}
	return &Client{engine}, nil
}

// Connect opens the session now, unless it is open, rather than in the next acquire. Success shows
// that the service is reachable and accepts this client. If ctx ends first, the error matches
// ErrUnavailable and ctx's error, and the client keeps trying in the background. Other errors, such
// as ErrForbidden or ErrClosed, are those that an acquire would get.
func (c *Client) Connect(ctx context.Context) error {
	return wrapError("connect", "", c.engine.Explain(c.engine.Connect(ctx)))
}

// Session returns the session ID, as listings show it, or 0 if no session is open. The ID changes
// when a session is lost.
func (c *Client) Session() uint64 { return uint64(c.engine.SessionID()) }

// Close releases the client's locks, and ends its session. It is safe to defer with the context of
// the work, even if that has ended by then.
//
// Close first cancels the functions that run under Do, a Job or an election's Run, with the cause
// ErrClosed. The code under a Locker counts as one.
// Waiting and later acquires return ErrClosed, unless they are nested in such a
// function: it can use context.WithoutCancel of its context to finish. Close cannot wait for work
// under a grant from Acquire: end that first.
//
// Close waits for the functions until ctx's deadline, or for 10 s if ctx has none or had already
// ended. If one is still running, or ctx is its own, the error is ErrStillRunning. The client then
// keeps all its locks, and closes itself when the last function has returned.
//
// Next, Close waits for the results of jobs to be recorded, in the same way but by default for a
// TTL, and for pending background releases. It waits likewise for the tickets that it must end:
// after a worker's success, a Discard, or a Grant.HandOff whose enqueue can still fail. If one is
// left, it logs the lock, and the error matches ErrUnknown. It then ends all grants, and closes the
// session. If the service has not responded 100 ms after ctx has ended, or within a TTL, the error
// matches ErrUnknown and a context error. The client is closed regardless, and the session expires
// with its TTL.
//
// A further call waits in the same way, and returns the result of closing the session.
func (c *Client) Close(ctx context.Context) error { return wrapError("close", "", c.engine.Close(ctx)) }
