package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// tick ticks a job, through one node and by the clock of another.
func (w *testCluster) tick(job string, through, by *testNode) api.Verdict {
	w.t.Helper()
	c := w.open(through, time.Hour).acquire(job, 0)
	c.Job = &api.JobReport{Name: job, Tick: &api.Tick{
		Schedule: api.Schedule{Expression: "* * * * *", TZ: "UTC"}, At: by.peers.WallClock(),
	}}
	r := w.do(through, c)
	result, isTick := r.Tick()
	require.True(w.t, isTick, "got %v", r)
	return result.Verdict
}

// jobYear returns the year in which a node lists its jobs.
func (w *testCluster) jobYear(at *testNode) int {
	w.t.Helper()
	view, err := at.internal().Inspect(w.ctx(), backend.Query{Jobs: true, Stale: true})
	require.NoError(w.t, err)
	return backend.TimeOf(view.Clock).Year()
}

// Node a's clock is ahead or behind, and so is that of a non-voter. Whichever node leads, each
// accepts a tick with the right time, and rejects one with their own.
func TestMajorityOutvotesWrongClock(t *testing.T) {
	t.Parallel()
	for name, year := range map[string]int{"ahead": 2032, "behind": 2030} {
		bubble.Run(t, name, func(t *testing.T) {
			w := newClusterIn(t, year, 2031, 2031)
			w.years = append(w.years, year)
			wrong, right, nonVoter := w.nodes["a"], w.nodes["b"], w.add("d")
			w.mustChange(w.leader(),
				admin.MemberChange{Action: admin.AddMember, ID: "d", Address: nonVoter.address, NonVoter: true})
			w.ready(nonVoter)
			time.Sleep(time.Minute) // the readings from its handshakes expire
			for _, leader := range []*testNode{wrong, right} {
				if w.leader() != leader {
					w.mustChange(w.leader(), admin.MemberChange{Action: admin.TransferLeadership, ID: leader.id})
				}
				for _, at := range w.all() {
					job := at.id + " under " + leader.id
					require.Equal(t, api.TickSkewed, w.tick(job, at, wrong), job)
					require.Equal(t, api.TickDue, w.tick(job, at, right), job)
					require.Equal(t, 2031, w.jobYear(at), job)
				}
			}
		})
	}
}

// Either of two clocks can be the wrong one, so each node keeps its own.
func TestTwoClocksOutvoteNeither(t *testing.T) { bubble.Test(t, testTwoClocksOutvoteNeither) }

func testTwoClocksOutvoteNeither(t *testing.T) {
	w := newClusterIn(t, 2030, 2031)
	time.Sleep(time.Minute)
	for i, at := range w.all() {
		require.Equal(t, w.years[i], w.jobYear(at))
	}
}
