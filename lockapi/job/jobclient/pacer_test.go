package jobclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An operator can correct a clock or a policy. Until then, a job must neither give up, nor spin,
// nor sleep until a slot that a wrong clock has named.
func TestPacerRetriesACurableRejection(t *testing.T) {
	now := time.Date(2026, 1, 1, 3, 0, 0, 0, time.UTC)
	at, next := api.WallTime(now.UnixNano()), api.WallTime(now.AddDate(0, 0, 1).UnixNano())
	skewed := api.TickResult{Verdict: api.TickSkewed, Slot: api.Slot{At: at, Deadline: next, Next: next}}
	for _, o := range []Outcome{{TickResult: skewed, Err: backend.NewTickError(skewed)}, {Err: backend.ErrForbidden}} {
		pacer := NewPacer(now)
		assert.False(t, o.IsPermanent(), o.Err)
		assert.Equal(t, now.Add(pollMax), pacer.Next(now, &o), o.Err)
		assert.True(t, pacer.CatchesUp(), o.Err)
	}
}
