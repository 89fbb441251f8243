package service

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// Only commands that could undo what a client did after a retry are withdrawn, and only once the
// client might have retried.
func TestWhichOverdueCommandsAreWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &request{Context: t.Context(), arrived: time.Now()}
		time.Sleep(caller.RetryAfter)
		require.True(t, caller.Of(r).Wants(api.OpForce, caller.Unsent), "a command is withdrawn too early")
		time.Sleep(time.Nanosecond)
		for _, endsHolds := range []bool{true, false} {
			SetEndsHolds(r, endsHolds)
			for op, want := range map[api.Op]bool{api.OpForce: false, api.OpStore: false, api.OpKeyspace: !endsHolds} {
				if caller.Of(r).Wants(op, caller.Unsent) != want {
					t.Errorf("%v (ends holds: %t): want %t", op, endsHolds, want)
				}
			}
		}
	})
}

func TestEveryLargeFieldIsCharged(t *testing.T) {
	large := strings.Repeat("x", smallCommand+1)
	for i, c := range []api.Command{
		{Owner: large}, {Body: large}, {HoldKey: large}, {Within: make([]api.GrantRef, api.WithinMax)},
		{Specs: []api.LockSpec{{}, {Name: large}, {}}}, {Job: &api.JobReport{Name: large}},
		{Job: &api.JobReport{Origin: api.Origin{Why: large}}}, {Job: &api.JobReport{End: api.RunEnd{Output: large}}},
	} {
		if sizeOf(&c) <= smallCommand {
			t.Errorf("command %d counts as small", i)
		}
	}
}
