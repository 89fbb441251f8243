package agent

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/session"
)

// Store sets the value of a lock that the beneficiary's grant holds: see lockapi.Grant.Store. It
// takes effect at most once, and not after machine time expires, if nonzero (StatusLate), so an old
// value cannot reappear. The status is StatusNotHeld if the grant has ended. The error is
// ErrUnknown if the outcome is open.
func (a *Agent) Store(
	ctx context.Context, to Beneficiary, name string, g fsm.GrantID, value string, expires fsm.Instant,
) (fsm.Result, error) {
	c := fsm.Command{
		Op: fsm.OpStore, Specs: []fsm.LockSpec{{Name: name}}, Body: value, Within: []fsm.GrantRef{to.Ref(g)},
		Expires: expires, Identity: to.Identity,
	}
	r, err := a.do(ctx, c, session.Ordinary)
	return r, wrapError("store the value of", name, err)
}
