package conformance

import (
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// capabilities are those that the table can name after "without".
var capabilities = map[string]func(capability.Set) bool{
	"deadlocks": func(c capability.Set) bool { return c.Deadlocks },
	"fair":      func(c capability.Set) bool { return c.Fair },
	"min_hold":  func(c capability.Set) bool { return c.MinHold },
	"recalls":   func(c capability.Set) bool { return c.Recalls },
	"values":    func(c capability.Set) bool { return c.Values },
	// Deleting a key is no forced release: the holder learns of it only later.
	"force": func(capability.Set) bool { return false },
	// In etcd, a waiting set's key is at the head of a free name's queue, like a holder's.
	"idle_sets": func(c capability.Set) bool { return c.Backend != "etcd" },
	// In etcd, a set does not queue for a name while it lacks an earlier one.
	"fair_sets": func(c capability.Set) bool { return c.Fair && c.Backend != "etcd" },
}

// onBackend adapts a scenario's case. A Redis client learns of a revocation at its next renewal.
func onBackend(c testCase, s scenario) testCase {
	c.ownNode = false
	if s.revokes() {
		c.ttl = time.Second
	}
	return c
}

func (s *scenario) revokes() bool { return strings.Contains(s.text(), "revoke") }

func (p *play) has() capability.Set { return p.t.suite.Cluster.Capabilities() }

// fallback returns the first of a row's fallbacks that applies, or the zero value.
func (p *play) fallback(r row) fallback {
	for _, f := range r.without {
		isMeant := len(f.languages) == 0 || slices.Contains(f.languages, p.topic.language)
		if p.t.suite.Backend && isMeant && !capabilities[f.capability](p.has()) {
			return f
		}
	}
	return fallback{}
}

// checkBackend ends the scenario at a step that the suite itself cannot take on a backend.
func (p *play) checkBackend(s clientdriver.Step) {
	switch {
	case !p.t.suite.Backend:
	case s.Verb == "revoke" && p.t.suite.Operator == nil:
		p.endUnsupported("an operator")
	case s.Verb == "cut", s.Verb == "overload":
		p.endUnsupported("a node inside the suite")
	case s.Verb == "outage":
		p.endUnsupported("a lease clock that stops during an outage")
	}
}

func (p *play) endUnsupported(feature string) {
	p.t.exit(ending{verdict: verdict.Unsupported, detail: "the backend lacks " + feature})
}

// observable returns what the suite can see of an outcome. Redis lists only the waiters that have a
// position in its queue, so their number is a lower bound.
func (p *play) observable(s clientdriver.Step, want string) string {
	if !p.t.suite.Backend || p.has().Backend != "redis" {
		return want
	}
	if want == "queued" && !p.takesPosition(s) {
		return "waits"
	}
	if state, found := strings.CutSuffix(want, ", 1 waiting"); found {
		return want + " or " + state
	}
	return want
}

// takesPosition reports whether a step that waits is certain to be in Redis's queue: another client
// waits for one exclusive lock. The suite can then see it arrive, instead of guessing how long its
// client needs to start. Python's manager waits for one lock at a time.
func (p *play) takesPosition(s clientdriver.Step) bool {
	isShared := func(l clientdriver.Lock) bool { return l.Mode == "read" || l.Limit > 0 }
	isSingle := len(s.Locks) == 1 || s.Form == "manager" && p.topic.language == "python"
	return s.Caller == "X" && isSingle && !slices.ContainsFunc(s.Locks, isShared)
}
