package session

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

type resumerKey struct{}

type resumer struct{ who, why string }

// WithResumer returns a context whose Resume has a note, as lockapi.Mutex.WithNote adds one.
func WithResumer(ctx context.Context, who, why string) context.Context {
	return context.WithValue(ctx, resumerKey{}, resumer{who, why})
}

// Resume acquires the lock as the guest of its detached hold. See lockapi.Client.Resume.
func (c *Client) Resume(ctx context.Context, key, name string) (*Grant, error) {
	q := resumeRequest(key, name)
	note, _ := ctx.Value(resumerKey{}).(resumer)
	q.Who, q.Why, q.Invalid = note.who, note.why, c.checkDetaches()
	return c.Acquire(ctx, q, false)
}

func resumeRequest(key, name string) *Request {
	return &Request{Spec: backend.Exclusive(name), HoldKey: key, resumes: true}
}

// A releaseReason says why a grant is released, which decides the fate of a detached hold.
type releaseReason uint8

const (
	byProgram    releaseReason = iota + 1 // it has called Release
	afterSuccess                          // of the work under the grant
	afterFailure
)

func reasonOf(end api.RunEnd) releaseReason {
	//fault:failed-block-frees-hold true
	if end.Result == api.RunOK {
		return afterSuccess
	}
	return afterFailure
}

// Unfinished returns why a function that has returned nil does not count as a success, or nil. work
// is its context. A function that was told to stop might have done so early, and freeing its
// detached hold would drop the job.
func (g *Grant) Unfinished(work context.Context) error {
	//fault:stopped-block-frees-hold true
	if !g.resumed || work.Err() == nil || g.Cause() != nil {
		return nil
	}
	return fmt.Errorf("the function was told to stop, so the lock stays held for its ticket: %w", context.Cause(work))
}

// freesHold reports whether a release also ends the detached hold that the grant has resumed.
// Otherwise the hold stays for a redelivery. mu must be held.
func (g *Grant) freesHold(why releaseReason) bool {
	switch {
	case !g.resumed, g.cause != nil, g.unused:
		return false
	case why == afterSuccess:
		return g.contexts == nil || g.contexts.workLoss == nil
	}
	return why == byProgram
}
