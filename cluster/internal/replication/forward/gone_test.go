package forward

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// A goneCaller has left before its command was submitted.
type goneCaller struct{}

func (goneCaller) Wants(api.Op, caller.Stage) bool { return false }

func TestCommandWithoutCallerIsNeverSent(t *testing.T) {
	p, route := newTestPending(t), new(recordingSender)
	p.SetRoute(route)
	c := api.Command{Op: api.OpRelease, Session: 1, Seq: 1, Grant: 1}
	_, err := p.Submit(goneCaller{}, &c, nil, new(listener).respond)
	require.ErrorIs(t, err, caller.ErrGone)
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.Empty(t, route.sent, "the command was sent or kept")
	require.Zero(t, p.outstanding(), "the command was sent or kept")
}
