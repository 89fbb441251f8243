package autopilot

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// The reports of a deployment's old replicas outlive them, and are no reason for an alarm.
func TestLeaderReportsOnlyRunningBuilds(t *testing.T) {
	s := NewState(Config{Build: Build{Level: 2}, Interval: time.Second})
	s.Update(Facts{Cluster: member.NewClusterID(time.Now()), Leads: true, Level: 2})
	s.Receive(Report{Ref: member.Ref{ID: "a"}, Address: "a", Build: Build{Level: 1}, Leaving: LeavingSoon})
	s.Receive(Report{Ref: member.Ref{ID: "b"}, Address: "b", Build: Build{Level: 1}})
	require.True(t, s.refusal().id == "b", "the replica that stays is not the one reported")
	s.Advance((freshFor + 1) * time.Second)
	require.True(t, s.refusal() == refusal{}, "a silent replica is reported")
}
