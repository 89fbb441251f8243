package overview

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// KindUnknown is the kind of a lock that is idle in a state that is not confirmed.
const KindUnknown = "unknown"

// isCurrent reports whether the summary can be shown as the cluster's state. It ages too: after
// the process was paused, a new viewer would otherwise get the last summary from before.
func (s *summary) isCurrent() bool {
	return s.confirmation.Current && s.status.Leader != "" && time.Since(s.checked) <= SilenceMax
}

// markUnconfirmed says how old a page is, and removes what only a current state can prove.
func (s *summary) markUnconfirmed(p *Page) {
	p.Unconfirmed = new(Unconfirmed)
	if at := s.confirmation.At; !at.IsZero() {
		p.Unconfirmed.Age = new(time.Since(at).Milliseconds())
	}
	// From a node that is partitioned, healthy nodes look down, and former holders look stuck.
	p.Findings = slices.DeleteFunc(p.Findings, func(f diagnose.Finding) bool {
		return f.Check == "down" || len(f.Locks) > 0
	})
	p.LongWaits = []Contention{}
	for i := range p.Nodes {
		p.Nodes[i].Behind = nil
	}
	for i := range p.Locks {
		p.Locks[i].doubt()
	}
	p.May.Transfer = false
	if p.Chosen != nil {
		p.Chosen.doubt()
		p.Chosen.MayRelease = false
	}
}

func (l *Lock) doubt() {
	l.PermitsFree = nil
	if l.Kind == "" {
		l.Kind = KindUnknown
	}
}

// A standing is what the findings about availability depend on.
type standing struct {
	leader    string
	confirmed bool
	alive     int
}

// survey adds the other nodes' reports and the findings. The reports are seconds old, so after a
// change of standing, the findings that could contradict the rest of the page await the next poll.
func (w *summarizer) survey(s *summary) {
	now := standing{s.status.Leader, s.confirmation.Current, countAlive(s.status.Nodes)}
	if w.standing != nil && *w.standing != now {
		w.changed = time.Now()
	}
	w.standing = &now
	s.survey = w.board.node.Survey(min(surveyInterval, time.Since(w.changed)), 0)
	if time.Since(s.survey.Time) > surveyAgeMax {
		s.survey = new(diagnose.Survey)
	}
	outdated := s.survey.Time.Before(w.changed)
	s.findings = slices.DeleteFunc(s.survey.Findings(), func(f diagnose.Finding) bool {
		return f.Check == "quorum" && s.isCurrent() ||
			outdated && slices.Contains([]string{"quorum", "stall", "readiness", "down"}, f.Check)
	})
}

func countAlive(nodes []admin.NodeStatus) (alive int) {
	for _, n := range nodes {
		if n.Alive {
			alive++
		}
	}
	return alive
}
