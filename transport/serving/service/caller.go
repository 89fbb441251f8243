package service

import (
	"context"
	"math"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// Value implements context.Context.
func (r *request) Value(key any) any {
	switch key.(type) {
	case requestKey, caller.Key:
		return r
	}
	return r.Context.Value(key)
}

// Wants implements caller.Caller. A command that could undo what its client did after a retry is
// not sent once the client might have retried. A client that leaves cancels the context instead.
func (r *request) Wants(op api.Op, _ caller.Stage) bool {
	undoes := op == api.OpForce || op == api.OpStore || r.endsHolds.Load()
	return !undoes || time.Since(r.arrived) <= caller.RetryAfter
}

// SetEndsHolds declares whether the next commands of ctx's request can end a hold that they do not
// identify. If so, they fail with caller.ErrGone rather than be sent after caller.RetryAfter. It
// returns when the request arrived.
func SetEndsHolds(ctx context.Context, ends bool) (arrived time.Time) {
	if r := requestOf(ctx); r != nil {
		r.endsHolds.Store(ends)
		arrived = r.arrived
	}
	return arrived
}

// LastTokenBeforeRetry returns a token, or etcd revision, that was issued before the client of a
// request could retry it. The request must not change anything newer, which might be that client's
// next hold.
func (s *Service) LastTokenBeforeRetry(arrived time.Time) api.Token {
	if s.node.LastTokenAt == nil { // without a cluster, there is no other node to retry through
		return math.MaxInt64
	}
	return s.node.LastTokenAt(arrived.Add(caller.RetryAfter))
}
