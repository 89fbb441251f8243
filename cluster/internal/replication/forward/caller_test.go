package forward

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// An impatientCaller wants no command that has waited.
type impatientCaller struct{}

func (impatientCaller) Wants(_ api.Op, stage caller.Stage) bool { return stage == caller.New }

// A new leader does not get a command whose caller has left. The error says whether an earlier
// leader did.
//
//fault:request-outlives-caller
func TestCommandDoesNotOutliveItsCaller(t *testing.T) {
	for want, first := range map[error]Sender{backend.ErrUnavailable: nil, backend.ErrUnknown: new(recordingSender)} {
		p, l, next := newTestPending(t), new(listener), new(recordingSender)
		p.SetRoute(first)
		c := api.Command{Op: api.OpRelease, Session: 1, Seq: 1, Grant: 1}
		_, err := p.Submit(impatientCaller{}, &c, nil, l.respond)
		require.NoError(t, err)
		p.at += 10 * resendAfter
		if p.resend(responseOverdue) > 0 || len(l.all) > 0 {
			t.Errorf("it does not just wait for a slow leader: %+v", l.all)
		}
		p.SetRoute(next)
		if len(next.sent) > 0 || len(l.all) != 1 || !errors.Is(l.all[0].err, want) {
			t.Errorf("sent %v and responded %+v, want only %v", next.sent, l.all, want)
		}
	}
}
