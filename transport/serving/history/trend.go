package history

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// Step is the time that one Sample covers.
	Step = 5 * api.Second
	// Steps is how many samples are kept: five minutes, in 3 kB.
	Steps = 60
)

// A Sample is the load during one Step.
type Sample struct {
	Grants                  int // new ones, counted once per name
	Sessions, Held, Waiting int // the most after any entry

	commits    int // entries that this node proposed
	commitTime time.Duration
}

type trend struct {
	step    int64             // the step in progress
	known   int               // how many samples are valid
	samples [Steps + 1]Sample // newest first
	idle    Sample            // for a step without entries: the sizes after the last entry
}

func stepOf(at api.Instant) int64 { return int64(at) / int64(Step) }

// advance starts the steps up to now.
func (t *trend) advance(now api.Instant) {
	n := int(min(stepOf(now)-t.step, Steps+1))
	if n <= 0 || t.known == 0 {
		return
	}
	copy(t.samples[n:], t.samples[:])
	for i := range n {
		t.samples[i] = t.idle
	}
	t.step, t.known = stepOf(now), min(t.known+n, Steps+1)
}

func (t *trend) add(s *fsm.State, now api.Instant) {
	if t.known == 0 || stepOf(now) < t.step {
		*t = trend{step: stepOf(now), known: 1}
	}
	t.advance(now)
	t.idle.Sessions, t.idle.Held, t.idle.Waiting = s.Sizes()
	current := &t.samples[0]
	current.Sessions = max(current.Sessions, t.idle.Sessions)
	current.Held = max(current.Held, t.idle.Held)
	current.Waiting = max(current.Waiting, t.idle.Waiting)
	changes := s.Changes()
	for i := range changes {
		if changes[i].Kind == api.ChangeGranted {
			current.Grants++
		}
	}
}

// Samples returns the steps that have ended by now, newest first. There are fewer than Steps if
// the node has not seen them all.
func (r *Recorder) Samples(now api.Instant) []Sample {
	r.mu.Lock()
	t := r.trend
	r.mu.Unlock()
	t.advance(now)
	return t.samples[1:max(t.known, 1)]
}

// Committed records how long this node, as the leader, took to commit and apply an entry.
func (r *Recorder) Committed(latency time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trend.samples[0].commits++
	r.trend.samples[0].commitTime += latency
}

// Commits is admin.NodeHealth.Commits.
type Commits []int64

// Commits returns the latencies that this node has measured, or nil if there are none.
func (r *Recorder) Commits() Commits {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(Commits, 1+r.trend.known)
	all[0] = r.trend.step + 1
	var measured Commits
	for i, s := range r.trend.samples[:r.trend.known] {
		if s.commits > 0 {
			all[1+i] = max(1, s.commitTime.Microseconds()/int64(s.commits))
			measured = all[:2+i]
		}
	}
	return measured
}

// Latency returns the mean latency during Samples(now)[sample], or 0 if none was measured.
func (c Commits) Latency(now api.Instant, sample int) time.Duration {
	if len(c) == 0 {
		return 0
	}
	i := c[0] - stepOf(now) + 1 + int64(sample)
	if i < 1 || i >= int64(len(c)) {
		return 0
	}
	return time.Duration(c[i]) * time.Microsecond
}
