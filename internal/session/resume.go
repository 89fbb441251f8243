package session

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Resumed lists what a resumed session holds and waits for.
type Resumed struct {
	// Grants are sorted by ID, and all are valid when Resume returns.
	Grants []*Grant
	// Waits are sorted by sequence number.
	Waits []*Waiting
}

// Resume takes over the session in Config.SessionFile. See lockapi.Client.Resume.
func (c *Client) Resume(ctx context.Context) (*Resumed, error) {
	s, done, err := c.startResume(ctx)
	if err != nil {
		return nil, err
	}
	found := <-done
	if found.err == nil {
		return found.resumed, nil
	}
	return nil, c.resumeFailed(ctx, s, found.err)
}

// errResumeCanceled ends a session whose resume was canceled. Acquires that were waiting for it
// move on to a new session.
var errResumeCanceled = fmt.Errorf("%w: resume canceled", backend.ErrSessionGone)

type resumeResult struct {
	resumed *Resumed
	err     error
}

// startResume makes the session in the file the client's current one, and starts the takeover.
func (c *Client) startResume(ctx context.Context) (*Session, <-chan resumeResult, error) {
	path := c.config.SessionFile
	if path == "" {
		return nil, nil, fmt.Errorf("%w: Options.SessionFile is not set", backend.ErrInvalid)
	}
	r, err := readRecord(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("there is no session to resume: %w; acquire as usual", err)
	} else if err != nil {
		return nil, nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closing:
		return nil, nil, backend.ErrClosed
	case c.fenced():
		return nil, nil, backend.ErrFenced
	case c.current != nil && (c.current.cause() == nil || c.current.currentID() != 0): // even if it is being fenced
		return nil, nil, fmt.Errorf("%w: Resume must be called before the first acquire, and only once", backend.ErrInvalid)
	case c.resumeNonce == (api.Nonce{}):
		c.resumeNonce = backend.NewNonce()
	}
	s := newSession(c)
	s.id, s.secret = r.session, r.secret
	c.current = s
	done := make(chan resumeResult, 1)
	nonce := c.resumeNonce
	c.launch(s, func() { s.runResumed(ctx, nonce, done) })
	return s, done, nil
}

// resumeFailed resets the client after a failed resume, and returns the error for the caller.
func (c *Client) resumeFailed(ctx context.Context, s *Session, err error) error {
	c.mu.Lock()
	if c.current == s && !c.fenced() && !c.closing {
		c.current = nil
	}
	c.mu.Unlock()
	switch {
	case errors.Is(err, errResumeCanceled):
		return fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
	case errors.Is(err, backend.ErrSessionGone):
		if failed := c.removeSessionFile(s); failed != nil {
			return failed
		}
		return fmt.Errorf("%w: what it held is lost; acquire as usual", err)
	case errors.Is(err, backend.ErrDenied):
		return fmt.Errorf("%w: %s belongs to another cluster; remove it to start a new session", err, c.config.SessionFile)
	}
	return err
}
