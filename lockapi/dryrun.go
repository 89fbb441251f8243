package lockapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A DryRunResult describes what an acquire would have encountered.
//
// Experimental: it can change or be removed in a minor release.
type DryRunResult struct {
	Free     bool     // the acquire would have been granted immediately
	Position int      // otherwise, its position in the longest queue, from 1
	Lock     LockInfo // and the first lock that it would have waited for
}

// DryRun reports whether a.Acquire would wait, and for what, without acquiring anything. The result
// can be stale by the time it arrives: to take the locks if they are free, use TryAcquire. The
// errors are ErrConflict and those of Client.Inspect.
//
// Experimental: it can change or be removed in a minor release.
func (a *All) DryRun(ctx context.Context) (DryRunResult, error) {
	q := &a.q
	if err := a.Validate(); err != nil {
		return DryRunResult{}, err
	}
	result, free := DryRunResult{Free: true}, 0
	need := cmp.Or(q.Need, len(q.Specs))
	usable := len(q.Specs)
	for _, s := range q.Specs {
		v, err := inspect(ctx, q.engine, s.Name)
		switch other := otherKind(&v, s.Kind); {
		case err != nil:
			return DryRunResult{}, err
		case other != 0:
			usable--
			if usable < need {
				return DryRunResult{}, q.wrapError(&backend.ConflictError{Spec: s, Kind: other})
			}
		case v.Kind == api.KindSemaphore && v.Limit != s.Limit && !q.engine.Capabilities().Resizing:
			return DryRunResult{}, q.wrapError(&backend.ConflictError{Spec: s, Kind: v.Kind, Limit: v.Limit})
		}
		l, spec := publicLock(v), publicSpec(s)
		if !v.AvailabilityFor(s).Taken() || q.reenters(&l, spec) || s.Mode != api.Shared && q.isOnlyGuest(&v) {
			free++
			continue
		}
		if result.Free {
			result.Free, result.Lock = false, l
		}
		result.Position = max(result.Position, l.WaiterCount+1)
	}
	if free >= need {
		return DryRunResult{Free: true}, nil
	}
	return result, nil
}

// otherKind returns the kind that a name is in use as if that conflicts with the wanted one, or 0.
// See lock.conflict in fsm/lock.go.
func otherKind(l *api.LockView, wanted api.Kind) api.Kind {
	if len(l.Holders) == 0 {
		return 0
	}
	first := &l.Holders[0]
	note, noted := admin.NoteOf(first) // a remote view lacks ByValue
	isManual := noted && note.Operation != admin.NoteRun && note.Operation != admin.NoteDetached
	switch permits := first.Mode == api.Counted; {
	case first.ByValue, isManual, permits == (wanted == api.KindSemaphore):
		return 0
	case permits:
		return api.KindSemaphore
	default:
		return api.KindLock
	}
}

// reenters reports whether the request's owner already holds l in the requested mode.
func (q *request) reenters(l *LockInfo, s LockSpec) bool {
	if q.Owner == "" || s.Mode == ModePermits {
		return false
	}
	if len(l.Holders) < l.HolderCount { // readers, among which the owner might not be listed
		return q.engine.Holds(q.Owner, s.internal())
	}
	return slices.ContainsFunc(l.Holders, func(h Holder) bool {
		return h.Owner == q.Owner && h.Session == uint64(q.engine.SessionID()) && h.Mode == publicMode(s.internal().Mode)
	})
}

// isOnlyGuest reports whether the lock's only holder is a manual hold with the request's key.
func (q *request) isOnlyGuest(l *api.LockView) bool {
	if q.HoldKey == "" || len(l.Holders) != 1 {
		return false
	}
	n, _ := admin.NoteOf(&l.Holders[0])
	return n.KeyHash == api.HashHoldKey(q.HoldKey)
}
