package agent

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/session"
)

// Recall recalls a lock's cached grants without joining its queue. With notify, it also notifies
// the other holders that accept recalls. It does not wait for their responses. The status is
// StatusNotHeld if the lock has no holders, and StatusLevel below fsm.LevelSecond.
//
// It is safe to retry after any error: no grant is recalled twice.
func (a *Agent) Recall(ctx context.Context, name string, notify bool) (fsm.Result, error) {
	c := fsm.Command{Op: fsm.OpRecall, Specs: []fsm.LockSpec{{Name: name}}, Notify: notify}
	for first := true; ; first = false {
		r, err := a.do(ctx, c, session.Ordinary)
		if !first && err == nil && r.Status == fsm.StatusNotHeld { // the rest ended on their own
			return fsm.Result{Status: fsm.StatusOK}, nil
		}
		if err != nil || r.Status != fsm.StatusOK || r.Position == 0 {
			return r, wrapError("recall", name, err)
		}
	}
}
