// Package caller keeps a request without a session from outliving its client.
//
// Such a client cannot number its requests. If it gives up on a release, retries it through another
// node and locks again, the first attempt would end the new hold. A deadline in machine time does
// not prevent that, because machine time stops while there is no leader. So the protocol puts a
// [Caller] into the command's context, and the node consults it whenever it is about to send the
// command to a leader. That needs no timer, which could fire too late in a node that was paused.
package caller

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// RetryAfter is the age, in real time, from which a request might have been retried although its
// connection is open. Clients wait at least 3 s for a response.
const RetryAfter = 2500 * time.Millisecond

// ErrGone means that the node will not send a command, or not again. The error that wraps it says
// whether an earlier attempt might take effect.
var ErrGone = errors.New("the request was withdrawn, because its client might have given up on it: retry it")

// A Stage says what has happened to a command that is about to be sent.
type Stage uint8

const (
	New    Stage = iota + 1 // it has just been submitted
	Unsent                  // it has waited for a leader
	Sent                    // it has been sent before, and might have taken effect
)

// A Caller stands for the client of a command.
type Caller interface {
	// Wants reports whether the command may be sent now. It is called from any goroutine until the
	// command's call returns, and must not block.
	Wants(api.Op, Stage) bool
}

// Key is the context key of a Caller.
type Key struct{}

// Of returns ctx's Caller, or nil.
func Of(ctx context.Context) Caller {
	c, _ := ctx.Value(Key{}).(Caller)
	return c
}

// Detach is like context.WithoutCancel, for commands whose outcome must be known once they are
// sent. Those that were not sent when ctx ends never are.
func Detach(ctx context.Context) context.Context { return &detached{ctx} }

type detached struct{ parent context.Context }

func (*detached) Deadline() (time.Time, bool) { return time.Time{}, false }
func (*detached) Done() <-chan struct{}       { return nil }
func (*detached) Err() error                  { return nil }

func (d *detached) Value(key any) any {
	if _, is := key.(Key); is {
		return d
	}
	return d.parent.Value(key)
}

func (d *detached) Wants(_ api.Op, stage Stage) bool { return stage == Sent || d.parent.Err() == nil }
