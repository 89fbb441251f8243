package agent

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// EndSession ends a session, with its grants and waits, at an operator's request. Its client gets
// ErrLost and ErrSessionGone. The status is StatusNotHeld if there is no such session.
func (a *Agent) EndSession(ctx context.Context, id api.SessionID) (api.Result, error) {
	r, err := a.do(ctx, api.Command{Op: api.OpForce, For: id}, session.Urgent)
	return r, wrapError("end session", id.String(), err)
}

// EndWait cancels a queued acquire at an operator's request. The status is StatusNotHeld if it no
// longer waits.
func (a *Agent) EndWait(ctx context.Context, w fsm.SessionlessWait) (api.Result, error) {
	r, err := a.do(ctx, api.Command{Op: api.OpForce, For: w.Session, Target: w.Seq}, session.Urgent)
	return r, wrapError("end wait of session", w.Session.String(), err)
}

// Force ends a lock's holds at an operator's request: all of them, or only the holds of the given
// session or with the given token, if nonzero. Their holders get ErrLost, and the next waiter gets
// the lock. The result has the number of ended grants (Forced) and their highest token. The status
// is StatusNotHeld if there were none.
//
// Force takes effect at most once, and not after machine time expires, if nonzero (StatusLate), so
// it cannot hit the next holder. After ErrUnknown, check who holds the lock before trying again.
func (a *Agent) Force(
	ctx context.Context, name string, of api.SessionID, token api.Token, expires api.Instant,
) (api.Result, error) {
	c := api.Command{Op: api.OpForce, Specs: []api.LockSpec{{Name: name}}, For: of, Token: token, Expires: expires}
	var all api.Result
	for {
		r, err := a.do(ctx, c, session.Urgent)
		if all.Forced() > 0 && err == nil && r.Status == api.StatusNotHeld { // the rest ended on their own
			return all, nil
		}
		r.AddForced(all.Forced())
		r.Token = max(r.Token, all.Token)
		all = r
		if err != nil || !r.Unfinished() { // one command ends only a few hundred grants
			return all, wrapError("force release of", name, err)
		}
		c.LastToken, c.Expires = r.UnfinishedUpTo(), 0 // however late it is, it cannot end the next hold
	}
}
