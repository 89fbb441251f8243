package lockapi

import (
	"context"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Prospect is what an acquire would have met, a moment ago.
type Prospect struct {
	// Free: it would have been granted at once.
	Free bool
	// Place is the one that it would have had, in the longest of the queues; 0 if it would not have waited.
	Place int
	// Lock is the first that it would have waited for, with who holds it, who waits, and what keeps it from becoming free.
	Lock fsm.LockView
}

// DryRun tells whether Acquire would wait, on whom, and at which place. It acquires nothing, and the answer may be old when it arrives: to get the locks if they
// are free, use TryAcquire. A guarded name counts as free if no client of lockd has it. The errors are those of Client.Inspect, ErrInvalid and ErrConflict.
func (a *All) DryRun(ctx context.Context) (Prospect, error) {
	p, free := Prospect{Free: true}, 0
	if err := a.q.validate(); err != nil {
		return Prospect{}, a.q.wrapError(err)
	}
	for _, w := range a.q.wants {
		view, err := a.q.client.Inspect(ctx, backend.Query{Name: w.Name})
		if err != nil {
			return Prospect{}, err
		}
		for i := range view.Locks {
			l := &view.Locks[i]
			switch {
			case l.Kind != 0 && l.Kind != w.Kind:
				return Prospect{}, a.q.wrapError(&ConflictError{Want: w, Kind: l.Kind})
			case l.Kind == fsm.KindSemaphore && l.Limit != w.Limit && !a.q.client.capabilities.Resizing:
				return Prospect{}, a.q.wrapError(&ConflictError{Want: w, Kind: l.Kind, Limit: l.Limit})
			case l.Waits == 0 && admits(l, &w), a.q.reenters(l, &w):
				free++
				continue
			}
			if p.Free {
				p.Free, p.Lock = false, *l
			}
			p.Place = max(p.Place, int(l.Waits)+1)
		}
	}
	if a.q.need > 0 && free >= a.q.need {
		return Prospect{Free: true}, nil
	}
	return p, nil
}

// reenters tells whether the request's owner has the lock already.
func (q *request) reenters(l *fsm.LockView, w *fsm.LockSpec) bool {
	return q.owner != "" && l.Kind == fsm.KindLock && slices.ContainsFunc(l.Holders, func(h fsm.HolderView) bool {
		return h.Owner == q.owner && h.Session == q.client.Session() && h.Mode == w.Mode
	})
}

// admits tells whether the holders of a lock leave room for another.
func admits(l *fsm.LockView, w *fsm.LockSpec) bool {
	taken := uint64(int(l.Holds) - len(l.Holders)) // at least one permit for each that is not listed
	for i := range l.Holders {
		if h := &l.Holders[i]; w.Mode == fsm.Exclusive || h.Mode == fsm.Exclusive {
			return false
		}
		taken += uint64(l.Holders[i].Permits)
	}
	return w.Kind != fsm.KindSemaphore || taken == 0 || taken+uint64(w.Permits) <= uint64(min(w.Limit, l.Limit))
}
