package diagnose

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/internal/clientcerts"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/history"
	"github.com/lockd-io/lockd/transport/serving/jobs"
)

const (
	// pollTimeout is how long a member has to respond. A healthy one needs five round trips.
	pollTimeout = 2 * time.Second
	// pollIntervalMin limits the load that clients can cause: a poll connects to every member.
	// It is also longer than a healthy follower lags.
	pollIntervalMin = time.Second
)

// Node is the part of a serving.Node that a Monitor needs.
type Node struct {
	Status func(context.Context) (admin.Status, error)
	Health func(context.Context) []admin.NodeHealth
	Look   func(func(fsm.BriefView)) error // may be nil
	// Examine is like Health, but the members test their work first. Only Monitor.Examine calls it.
	Examine func(context.Context) []admin.NodeHealth
	// Jobs is jobs.Reader.Problems. It may be nil.
	Jobs func(context.Context) jobs.Problems
	// Unserved is history.Recorder.Unserved. It may be nil.
	Unserved func(now api.Instant) []history.Unserved
}

// A Monitor polls the members of a cluster on demand, and shares the results among its callers.
// It is safe for concurrent use.
type Monitor struct {
	node   Node
	panics *contain.Panics

	mu      sync.Mutex // guards the fields below
	last    Survey
	polling chan struct{} // closed when the poll in progress ends; nil if there is none

	next     *examination // it has not begun, so callers can still join it; or nil
	examined time.Time    // when the last one began
}

// NewMonitor returns a monitor for a node.
func NewMonitor(n Node, panics *contain.Panics) *Monitor {
	return &Monitor{node: n, panics: panics}
}

// Survey returns the state of the cluster. If the last poll is older than ageMax, it starts a new
// one and waits for it, for pollTimeout at most. If that takes longer than waitMax, it returns the
// previous result, which is empty at first, and the poll continues in the background.
func (m *Monitor) Survey(ageMax, waitMax time.Duration) *Survey {
	m.mu.Lock()
	if m.polling == nil && time.Since(m.last.Time) >= max(ageMax, pollIntervalMin) {
		m.polling = make(chan struct{})
		go m.poll(m.last)
	}
	polling := m.polling
	m.mu.Unlock()
	if polling != nil && waitMax > 0 {
		select {
		case <-polling:
		case <-time.After(waitMax):
		}
	}
	m.mu.Lock()
	s := m.last
	m.mu.Unlock()
	return &s
}

// poll replaces the survey s with a new one.
func (m *Monitor) poll(s Survey) {
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		close(m.polling)
		s.Time = time.Now()
		m.last, m.polling = s, nil
	}()
	defer m.panics.Contain("HTTP", nil)
	s = m.gather(m.node.Health, pollTimeout, &s)
}

// gather polls the members with ask, and returns the survey that follows previous. The timeout
// scales with the nodes' own limits.
func (m *Monitor) gather(ask func(context.Context) []admin.NodeHealth, timeout time.Duration, previous *Survey) Survey {
	own, _ := m.node.Status(context.Background()) // without a status, the timeout stays
	ctx, cancel := context.WithTimeout(context.Background(), wait.Scaled(timeout, own.Condition.HeartbeatTimeout))
	defer cancel()
	earlier := previous.Health(previous.status.Leader).Applied
	health := ask(ctx)
	status, _ := m.node.Status(context.Background()) // without a status, there are no members
	s := Survey{status: status, earlierApplied: earlier, restored: findRestoredHolds(m.node.Look)}
	s.quotas = findNearQuotas(m.node.Look)
	if status.Leader != "" { // otherwise the state can be old, and no holder could release
		s.stuck = findStuck(&m.node)
	}
	if m.node.Jobs != nil {
		s.jobs = m.node.Jobs(context.Background()) // it reads only this node's state
	}
	for _, n := range status.Nodes {
		if i := slices.IndexFunc(health, func(h admin.NodeHealth) bool { return h.ID == n.ID }); i >= 0 {
			s.members = append(s.members, Member{n, health[i]})
			s.certificates = append(s.certificates, health[i].ClientCertificates...)
		}
	}
	s.certificates = clientcerts.InUse(s.certificates, time.Now())
	if len(status.Nodes) == 0 { // not a member yet: the status says why
		own := admin.NodeHealth{Responded: true, Waiting: status.Waiting, Condition: status.Condition}
		s.members = []Member{{admin.NodeStatus{ID: status.Node}, own}}
	}
	return s
}

// A Survey is the input of the checks: one node's view of the cluster and of its locks.
type Survey struct {
	Time time.Time // when the poll ended

	examined       bool // see Monitor.Examine
	status         admin.Status
	members        []Member
	earlierApplied api.Index // the leader's applied index at the previous poll
	restored       restoredHolds
	stuck          []stuckLock      // longest hold first
	quotas         []admin.QuotaUse // cluster-wide
	jobs           jobs.Problems
	certificates   []admin.ClientCertificate // earliest expiry first
}

// A Member is a node's entry in the membership, together with its own report.
type Member struct {
	admin.NodeStatus
	Health admin.NodeHealth
}

// Findings runs the checks. The caller must apply Visible before showing the result to a client.
func (s *Survey) Findings() (all []Finding) {
	for _, c := range Checks() {
		if c.onNode == nil {
			continue
		}
		for _, f := range c.onNode(s) {
			f.Check, f.Severity = c.Name, c.Severity
			all = append(all, f)
		}
	}
	return all
}

// Report returns the findings that the caller is allowed to see.
func (s *Survey) Report(caller *access.Caller) FindingsResponse {
	return FindingsResponse{Node: s.status.Node, Findings: Visible(s.Findings(), caller)}
}

// Health returns a member's own report, or the zero value if it did not respond.
func (s *Survey) Health(id string) admin.NodeHealth {
	for _, m := range s.responders() {
		if m.ID == id {
			return m.Health
		}
	}
	return admin.NodeHealth{}
}

func (s *Survey) responders() (all []*Member) {
	for i := range s.members {
		if s.members[i].Health.Responded {
			all = append(all, &s.members[i])
		}
	}
	return all
}

// isDown reports whether neither the leader nor this node is in contact with the member, and no
// broken link explains that: some voters reach it, and others do not.
func (s *Survey) isDown(m *Member) bool {
	if m.Alive || m.Health.Responded {
		return false
	}
	reached, missed := false, false
	for _, other := range s.responders() {
		if check, known := other.Health.LinkChecks[m.ID]; known {
			reached = reached || check.Fault == ""
			missed = missed || check.Fault != ""
		}
	}
	return !reached || !missed
}

func (s *Survey) voters() (voters, alive int) {
	for _, m := range s.members {
		if m.Voter {
			voters++
			if !s.isDown(&m) {
				alive++
			}
		}
	}
	return voters, alive
}

// down lists the members that are down, separated by commas.
func (s *Survey) down() string {
	var ids []string
	for _, m := range s.members {
		if s.isDown(&m) {
			ids = append(ids, m.ID)
		}
	}
	return strings.Join(ids, ", ")
}
