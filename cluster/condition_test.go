package cluster

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// Operators are warned about a limit before clients are rejected.
func TestSizeProblem(t *testing.T) {
	if p := sizeProblem(79, api.LimitSessions.String()); p != "" {
		t.Error(p)
	}
	p := sizeProblem(80, api.LimitSessions.String())
	if !strings.Contains(p, "80% of a limit is in use (sessions: 1048576)") {
		t.Error(p)
	}
}
