package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// Operators are warned about a limit before clients are rejected.
func TestSizeProblem(t *testing.T) {
	if p := sizeProblem(79, api.LimitSessions.String()); p != "" {
		t.Errorf("got %v; want none", p)
	}
	p := sizeProblem(80, api.LimitSessions.String())
	if !strings.Contains(p, "80% of a limit is in use (sessions: 1048576)") {
		t.Errorf("got %v; want a text with %q", p, "80% of a limit is in use (sessions: 1048576)")
	}
}

// An invalid policy file is reported before a problem that only the next start would have.
func TestPolicyIsReported(t *testing.T) { bubble.Test(t, testPolicyIsReported) }

func testPolicyIsReported(t *testing.T) {
	n := openEmpty(t, Config{
		Wiring: wiring.Extras{
			Policy:    func() (string, error) { return "hash", errors.New("one\ntwo\xff") },
			NextStart: func() error { return errors.New("later") },
		},
	})
	time.Sleep(time.Second)
	h := n.ownHealth()
	assert.Equal(t, "hash", h.Condition.Policy, "policy")
	assert.Equal(t, "invalid policy file; the previous version remains in use: one; two?", h.Condition.Files, "files")
	assert.Equal(t, api.LevelLatest, h.Condition.Latest, "latest level")
	limit, wanted := n.port.Descriptors()
	assert.Equal(t, [2]int{limit, wanted}, [2]int{h.Condition.Descriptors, h.Condition.DescriptorsWanted},
		"descriptors")
	assert.Equal(t, time.Second, h.Condition.Clock, "clock")
}
