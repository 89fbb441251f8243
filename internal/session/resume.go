package session

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Resumed is what a resumed session holds and waits for.
type Resumed struct {
	// Grants are the session's grants, sorted by number, also those whose answers the
	// earlier process did not get. All are valid when Resume returns. Use or release them.
	Grants []*Grant
	// Waits are the session's waiting acquires, in the order of their numbers.
	Waits []*Waiting
}

// Resume resumes the session that an earlier process has saved in Options.SessionFile. So a
// process that restarts within the TTL after a crash keeps its locks and its places in
// queues. Call it before the first acquire.
//
// The earlier process must be dead. If it is not, or if two processes resume the same file,
// the last one has the session and the others are fenced: the service refuses their
// commands, their grants are lost with ErrFenced, and they cannot acquire. They learn that
// from their next answer, after about a third of the TTL if they only send renewals, or
// their grants lapse. Until then both processes believe in the same grants, with the same
// tokens.
//
// Owners are kept (Grant.Owner), so that WithOwner is re-entrant for resumed grants.
//
// The error is fs.ErrNotExist if there is no file, and ErrSessionGone if its session has
// ended: then acquire as usual, which saves a new session. It is ErrDenied if the secret in
// the file is wrong, because the file belongs to another cluster or an earlier one;
// ErrSessionFile if the file cannot be used; ErrInvalid without Options.SessionFile or after
// an acquire. After ErrForbidden nothing was lost, and Resume may be called again; so, too, if ctx
// ends first: then it is ctx's error and ErrUnknown.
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

// errResumeCancelled is the cause of a session's end when its resume was cancelled. Acquires
// that waited for it use another session.
var errResumeCancelled = fmt.Errorf("%w: resuming it was cancelled", backend.ErrSessionGone)

// A resumeResult is the result of a resume.
type resumeResult struct {
	resumed *Resumed
	err     error
}

// startResume starts to resume. The client's session is then the one in the file.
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
	case c.current != nil && (c.current.cause() == nil || c.current.number() != 0): // also if it is being fenced now
		return nil, nil, fmt.Errorf("%w: Resume must be called before the first acquire, and only once", backend.ErrInvalid)
	case c.resumeNonce == (fsm.Nonce{}):
		c.resumeNonce = backend.NewNonce()
	}
	s := newSession(c)
	s.id, s.secret = r.session, r.secret
	c.current = s
	done := make(chan resumeResult, 1)
	nonce := c.resumeNonce
	c.tasks.Go(func() { s.runResumed(ctx, nonce, done) })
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
	case errors.Is(err, errResumeCancelled):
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
