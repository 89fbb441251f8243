package agent

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Recall notifies a lock's holders that accept recalls, without joining its queue. The status is
// StatusNotHeld if the lock has no holders.
//
// It is safe to retry after any error: no grant is recalled twice.
func (a *Agent) Recall(ctx context.Context, name string) (api.Result, error) {
	c := api.Command{Op: api.OpRecall, Specs: []api.LockSpec{{Name: name}}}
	for first := true; ; first = false {
		r, err := a.do(ctx, c, session.Ordinary)
		if !first && err == nil && r.Status == api.StatusNotHeld { // the rest ended on their own
			return api.Result{Status: api.StatusOK}, nil
		}
		if err != nil || !r.Unfinished() {
			return r, wrapError("recall", name, err)
		}
	}
}
