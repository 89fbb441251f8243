package overview

import (
	"time"

	"github.com/lockd-io/lockd/transport/serving/history"
)

// trendsOf combines this node's samples with the latencies of whichever member led at the time.
func (s *summary) trendsOf(samples []history.Sample) Trends {
	const step = time.Duration(history.Step)
	n := len(samples)
	t := Trends{
		Step: step.Milliseconds(), Grants: make([]float64, n), Commit: make([]float64, n),
		Sessions: make([]int, n), Held: make([]int, n), Waiting: make([]int, n),
	}
	for i, sample := range samples {
		t.Grants[i] = float64(sample.Grants) / step.Seconds()
		t.Sessions[i] = sample.Sessions
		t.Held[i] = sample.Held
		t.Waiting[i] = sample.Waiting
	}
	for _, member := range s.status.Nodes {
		commits := history.Commits(s.survey.Health(member.ID).Commits)
		for i := range t.Commit {
			t.Commit[i] = max(t.Commit[i], float64(commits.Latency(s.at, i))/float64(time.Millisecond))
		}
	}
	return t
}
