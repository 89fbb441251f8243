package agent

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// Detach ends a grant of the beneficiary, and keeps its locks for the ticket. Of the ticket's
// specs, only the names count. A retry with the same ticket succeeds again, until a worker has
// resumed it. The status and errors are otherwise as for Release.
func (a *Agent) Detach(
	ctx context.Context, to Beneficiary, g api.GrantID, t *ticket.Ticket, maxHold time.Duration,
) (api.Result, error) {
	c := t.Command(api.OpDetach)
	c.Grant, c.MaxHold = g, api.Duration(maxHold)
	to.apply(&c)
	r, err := a.do(ctx, c, session.Urgent)
	return r, wrapError("detach", t.Specs[0].Name, err)
}

// Park is Release after failed work: the locks of a resumed grant stay held for its ticket.
func (a *Agent) Park(ctx context.Context, to Beneficiary, name string, g api.GrantID) (api.Result, error) {
	return a.release(ctx, to, api.Command{Grant: g, Specs: []api.LockSpec{{Name: name}}, Parks: true})
}

// Finish ends a ticket, at the cost of an identity. The status is StatusNotHeld if it had ended.
// The errors are as for Release.
func (a *Agent) Finish(ctx context.Context, identity string, t *ticket.Ticket) (api.Result, error) {
	c := t.Command(api.OpFinish)
	c.Identity = identity
	r, err := a.do(ctx, c, session.Urgent)
	return r, wrapError("discard the ticket of", t.Specs[0].Name, err)
}
