package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/jepsen/history"
)

func TestProgressOfDeadService(t *testing.T) {
	h := history.History{{Kind: history.Acquire, Status: history.OK, Return: 1}}
	for i := range int64(runUnansweredMin) {
		assert.Empty(t, ProgressOf(h).Missing())
		h = append(h, history.Op{Kind: history.Acquire, Status: history.Unknown, Call: i * int64(time.Minute)})
	}
	assert.Contains(t, ProgressOf(h).Missing(), "No lock was granted")
	assert.NotEmpty(t, Progress{Grants: 1, End: int64(30 * time.Second), TTL: time.Minute}.Missing())
	assert.Contains(t, Progress{Grants: 1, Silent: true}.Missing(), "final check")
}
