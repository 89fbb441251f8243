package agent

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/session"
)

// Store stores a value with a lock that the beneficiary's grant holds: see Grant.Store. It takes effect at most once, and not after the machine time
// expires, unless that is 0 (StatusLate): so an earlier value does not come back. The status is StatusNotHeld if the grant has ended. If it cannot be told
// whether it took effect, the error is ErrUnknown.
func (a *Agent) Store(ctx context.Context, to Beneficiary, name string, g fsm.GrantID, value string, expires fsm.Instant) (fsm.Result, error) {
	c := fsm.Command{Op: fsm.OpStore, Specs: []fsm.LockSpec{{Name: name}}, Body: value, Within: []fsm.GrantRef{to.Ref(g)}, Expires: expires, Identity: to.Identity}
	r, err := a.do(ctx, c, session.Ordinary)
	return r, wrapError("store the value of", name, err)
}
