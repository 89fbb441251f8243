package session

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A process that resumes a session is the holder of that session's grants. It can use them
// directly, but an election, a manager or a Locker has no way to accept a Grant. Their acquires
// would wait forever for their own session, so they reclaim what they acquired in the earlier
// process instead. Each resumed grant or wait is reclaimed at most once, so goroutines still
// exclude each other.

// reclaimable begins the generated owner of a reclaiming acquire. Other acquires' grants are not
// reclaimed, because the application resumes those itself.
const reclaimable = admin.OwnerPrefix + "r"

type reclaimKey struct{}

// Reclaiming returns a context whose acquire takes over a resumed grant or wait for the same locks
// and owner, if there is one. A caller that invents a new owner for each acquire passes the prefix
// that they all share, and other callers pass "".
func Reclaiming(ctx context.Context, ownerPrefix string) context.Context {
	return context.WithValue(ctx, reclaimKey{}, ownerPrefix)
}

// A reclaim says which resumed grants and waits an acquire may take over.
type reclaim struct {
	specs    []api.LockSpec
	owner    string
	isPrefix bool
}

// reclaimOf returns the reclaim of a request, or nil if it is not a reclaiming one.
func reclaimOf(ctx context.Context, q *Request) *reclaim {
	prefix, ok := ctx.Value(reclaimKey{}).(string)
	if !ok {
		return nil
	}
	r := &reclaim{specs: q.Specs, owner: q.Owner}
	if q.Specs == nil {
		r.specs = []api.LockSpec{q.Spec}
	}
	switch {
	case q.Owner == "":
		r.owner, r.isPrefix = reclaimable, true
	case prefix != "":
		r.owner, r.isPrefix = prefix, true
	}
	return r
}

// reclaimableOwner returns a generated owner that a later process recognizes.
func reclaimableOwner() string { return reclaimable + rand.Text() }

func (r *reclaim) matches(specs []api.LockSpec, owner string) bool {
	other := func(w api.LockSpec) bool { return !slices.Contains(r.specs, w) }
	return (owner == r.owner || r.isPrefix && strings.HasPrefix(owner, r.owner)) &&
		len(specs) == len(r.specs) && !slices.ContainsFunc(specs, other)
}

// reclaim takes over a resumed grant or wait. It returns neither a grant nor an error if the
// request must be sent instead.
func (s *Session) reclaim(ctx context.Context, r *reclaim, wait bool) (*Grant, error) {
	g, queued := s.takeResumed(r, wait)
	if queued == nil {
		return g, nil
	}
	g, err := s.awaitGrant(ctx, queued)
	if ctx.Err() == nil && (errors.Is(err, backend.ErrNotAcquired) || errors.Is(err, backend.ErrLost)) {
		return nil, nil // the earlier process's deadline has passed, not the caller's
	}
	return g, err
}

// takeResumed removes a matching grant from the resumed ones or, failing that, a matching wait.
// Without wait, it takes only a wait that has ended.
func (s *Session) takeResumed(r *reclaim, wait bool) (taken *Grant, queued *pendingAcquire) {
	s.mu.Lock()
	defer s.unlock()
	s.expire(s.now())
	s.resumed.Grants = slices.DeleteFunc(s.resumed.Grants, func(g *Grant) bool {
		switch {
		case g.cause != nil:
		case !r.matches(g.specs(), g.owner):
			return false
		case r.isPrefix && g.ctx != nil: // the application is working under it
		case taken == nil:
			taken = g
		case r.isPrefix: // another holder's, such as a second reader's
			return false
		case g.token == taken.token && g.ctx == nil: // a re-entry, which would outlast the release
			s.finish(g, context.Canceled)
			s.releaseLater(backgroundRelease{grant: g.id, used: true})
		default:
			return false
		}
		return true
	})
	if taken != nil {
		return taken, nil
	}
	for i, w := range s.resumed.Waits {
		if a := w.acquire; !w.begun && (wait || a.settled) && a.cmd.Need == 0 && r.matches(a.cmd.Specs, a.cmd.Owner) {
			w.begun, s.resumed.Waits = true, slices.Delete(s.resumed.Waits, i, i+1)
			return nil, a
		}
	}
	return nil, nil
}

// specs returns the grant's locks.
func (g *Grant) specs() []api.LockSpec {
	all := []api.LockSpec{g.spec}
	for i := range g.rest {
		all = append(all, g.rest[i].LockSpec)
	}
	return all
}
