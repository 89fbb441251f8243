package session

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

var errStaysDetached = fmt.Errorf("%w: the resumed grant had ended, and its lock stays held for its ticket: "+
	"to free it, discard the ticket", backend.ErrNotHeld)

type resumerKey struct{}

type resumer struct{ who, why string }

// WithResumer returns a context whose Resume has a note, as lockapi.Mutex.WithNote adds one.
func WithResumer(ctx context.Context, who, why string) context.Context {
	return context.WithValue(ctx, resumerKey{}, resumer{who, why})
}

// Resume takes over a ticket's locks. maxHold can be 0. See lockapi.Client.Resume.
func (c *Client) Resume(ctx context.Context, t *ticket.Ticket, maxHold time.Duration) (*Grant, error) {
	note, _ := ctx.Value(resumerKey{}).(resumer)
	return c.Acquire(ctx, &Request{
		Specs: t.Specs, HoldKey: t.Key, MaxHold: maxHold, Who: note.who, Why: note.why, Invalid: c.checkDetaches(),
		resumes: t,
	}, false)
}

// A releaseReason says why a grant is released, which decides the fate of its ticket.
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
// is its context. A function that was told to stop might have done so early, and ending its
// ticket would drop the job.
func (g *Grant) Unfinished(work context.Context) error {
	//fault:stopped-block-frees-hold true
	if g.ticket == nil || work.Err() == nil || g.Cause() != nil {
		return nil
	}
	return fmt.Errorf("the function was told to stop, so the lock stays held for its ticket: %w", context.Cause(work))
}

// freesHold reports whether a release also ends the ticket that the grant has resumed. Otherwise
// the locks stay held for a redelivery. mu must be held.
func (g *Grant) freesHold(why releaseReason) bool {
	switch {
	case g.ticket == nil, !g.state.isLive(), g.release.isVoid:
		return false
	case why == afterSuccess:
		return g.contexts == nil || g.contexts.workLoss == nil
	}
	return why == byProgram
}

// finishIfSucceeded follows a release that has not ended the grant. Its program might already have
// told a queue that the job is done, so no redelivery would free the lock.
func (g *Grant) finishIfSucceeded() {
	g.session.mu.Lock()
	frees := g.release.frees
	g.session.mu.Unlock()
	//fault:success-ends-with-its-session false
	if frees {
		g.session.client.finish(g.ticket)
	}
}
