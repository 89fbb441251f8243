package lockapi

import (
	"cmp"
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A request is the one implementation behind Mutex, RWMutex, Semaphore and All. It is immutable.
type request struct {
	engine *session.Client
	session.Request
}

func (c *Client) request(s LockSpec) request {
	return request{c.engine, session.Request{Spec: s.internal()}}
}

func (q request) withOwner(owner string) request      { q.Owner = owner; return q }
func (q request) withWait(d time.Duration) request    { q.Wait = &d; return q }
func (q request) withMaxHold(d time.Duration) request { q.MaxHold = d; return q }
func (q request) withMinHold(d time.Duration) request { q.MinHold = d; return q }
func (q request) withMaxWaiters(n int) request        { q.MaxWaiters = n; return q }
func (q request) withHoldKey(key string) request      { q.HoldKey = key; return q }

func (q request) withNote(who, why string) request {
	q.Who, q.Why = who, why
	return q
}

func (q request) withSpecs(specs []LockSpec) request {
	q.Spec, q.Invalid = api.LockSpec{}, nil
	q.Specs = make([]api.LockSpec, len(specs)) // never nil, which would mean a single lock
	for i, s := range specs {
		q.Specs[i] = s.internal()
		q.Invalid = cmp.Or(q.Invalid, s.checkPermits())
	}
	return q
}

func (q *request) acquire(ctx context.Context, wait bool) (*Grant, error) {
	g, err := q.engine.Acquire(ctx, &q.Request, wait)
	if err != nil {
		return nil, q.wrapError(err)
	}
	return publicGrant(g), nil
}

func (q *request) wrapError(err error) error {
	err = q.engine.Explain(err)
	if q.Specs == nil {
		return wrapError("acquire", q.Spec.Name, err)
	}
	return wrapError("acquire "+session.QuoteNames(q.Specs), "", err)
}
