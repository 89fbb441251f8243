package agent

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Store sets the value of a lock that the beneficiary's grant holds: see lockapi.Grant.Store. It
// takes effect at most once, and not after machine time expires, if nonzero (StatusLate), so an old
// value cannot reappear. The status is StatusNotHeld if the grant has ended. The error is
// ErrUnknown if the outcome is open.
func (a *Agent) Store(
	ctx context.Context, to Beneficiary, name string, g api.GrantID, value string, expires api.Instant,
) (api.Result, error) {
	c := api.Command{
		Op: api.OpStore, Specs: []api.LockSpec{{Name: name}}, Body: value, Within: []api.GrantRef{to.Ref(g)},
		Expires: expires, Identity: to.Identity,
	}
	r, err := a.do(ctx, c, session.Ordinary)
	return r, wrapError("store the value of", name, err)
}
