package diagnose

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

func TestLagIsMeasuredAgainstThePreviousPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := admin.Status{Node: "a", Leader: "b", Nodes: []admin.NodeStatus{{ID: "a"}, {ID: "b"}}}
		health := []admin.NodeHealth{{ID: "b", Responded: true, Applied: 9}, {ID: "a", Responded: true, Applied: 5}}
		m := NewMonitor(Node{
			Status: func(context.Context) (admin.Status, error) { return status, nil },
			Health: func(context.Context) []admin.NodeHealth { return health },
		}, contain.New(nil))
		require.Nil(t, m.Survey(0, time.Hour).Findings(), "one poll shows a lag")
		time.Sleep(pollIntervalMin)
		all := m.Survey(0, time.Hour).Findings()
		require.Len(t, all, 1)
		require.True(t, strings.HasPrefix(all[0].Summary(), "a: lags"), fmt.Sprint(all))
		require.Contains(t, Counts(all), Count{"lag", Warning, 1})
	})
}

// A node outside a cluster reports its own status. A poll that panics keeps the last result.
func TestSurveyOfANonMember(t *testing.T) {
	who := accesstest.Open(t, "identities: []\n").Anonymous("test")
	synctest.Test(t, func(t *testing.T) {
		m := NewMonitor(Node{
			Status: func(context.Context) (admin.Status, error) {
				return admin.Status{Node: "a", Waiting: "joining", Condition: admin.Condition{Disk: "full"}}, nil
			},
			Health: func(context.Context) []admin.NodeHealth { return nil },
		}, contain.New(nil))
		for range 2 {
			r := m.Survey(0, time.Hour).Report(who)
			if f := r.Findings; r.Node != "a" || len(f) != 2 || f[0].Summary() != "a: joining" || f[1].Problem != "full" {
				t.Errorf("got %+v; want a's own status, and the last poll's finding", r)
			}
			m.node.Health = func(context.Context) []admin.NodeHealth { panic("planted") }
			time.Sleep(pollIntervalMin)
		}
	})
}
