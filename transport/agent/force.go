package agent

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/session"
)

// EndSession ends a session on an operator's order, with all that it holds and waits for. Its client gets ErrLost and ErrSessionGone. The
// status is StatusNotHeld if there is no such session.
func (a *Agent) EndSession(ctx context.Context, id fsm.SessionID) (fsm.Result, error) {
	r, err := a.do(ctx, fsm.Command{Op: fsm.OpForce, For: id}, session.Urgent)
	return r, wrapError("end session", id.String(), err)
}

// EndWait ends the wait of an acquire that a session has sent, on an operator's order. The status is
// StatusNotHeld if it no longer waits.
func (a *Agent) EndWait(ctx context.Context, w fsm.SessionlessWait) (fsm.Result, error) {
	r, err := a.do(ctx, fsm.Command{Op: fsm.OpForce, For: w.Session, Target: w.Seq}, session.Urgent)
	return r, wrapError("end wait of session", w.Session.String(), err)
}

// Force ends all holds of a name on an operator's order; unless they are 0, only those of one session, and only the hold with a token.
// Their holders get ErrLost, and the next in the queue the lock. The result has the number of grants that have ended (Value) and their
// highest token, which is dead now. The status is StatusNotHeld if there was none.
//
// It takes effect at most once, and not after the machine time expires, unless that is 0 (StatusLate): the next holder is not meant. If
// it cannot be told whether it did, the error is ErrUnknown: look who holds the name before you repeat it.
func (a *Agent) Force(ctx context.Context, name string, of fsm.SessionID, token fsm.Token, expires fsm.Instant) (fsm.Result, error) {
	c := fsm.Command{Op: fsm.OpForce, Specs: []fsm.LockSpec{{Name: name}}, For: of, Token: token, Expires: expires}
	var all fsm.Result
	for {
		r, err := a.do(ctx, c, session.Urgent)
		if all.Value > 0 && err == nil && r.Status == fsm.StatusNotHeld { // the others have ended by themselves
			return all, nil
		}
		r.Value += all.Value
		r.Token = max(r.Token, all.Token)
		if all = r; err != nil || r.Status != fsm.StatusOK || r.Position == 0 { // one command ends only some hundred grants
			return all, wrapError("force release of", name, err)
		}
		c.LastToken, c.Expires = r.Rest.All()[0], 0 // it cannot end the next hold, however late it is
	}
}
