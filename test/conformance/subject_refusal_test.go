//go:build unix

package conformance

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A blockedBy is a refusal's blocked_by.
type blockedBy struct {
	Name, Who, Why, Role string
	For                  api.Duration `json:"for_ms"`
	Left                 api.Duration `json:"left_ms"`
}

// message returns the subject's error for the refusal, or "" for nil.
func (b *blockedBy) message() string {
	if b == nil {
		return ""
	}
	role := map[string]api.BlockerRole{"holder": api.BlockerHolds, "writer": api.BlockerWrites}[b.Role]
	by := api.Blocker{Who: b.Who, Why: b.Why, Role: role, For: b.For * api.Millisecond, Left: b.Left * api.Millisecond}
	return fmt.Sprintf("%q: %v", b.Name, &backend.NotAcquiredError{Blocker: by, At: time.Now()})
}
