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

// The service grants once, and then refuses every acquire.
func TestOnlyASuccessfulReleaseIsProgress(t *testing.T) {
	const end = runOpsMin * int64(time.Second)
	h := history.History{{Kind: history.Acquire, Status: history.OK, Return: 1}}
	for at := int64(time.Second); at <= end; at += int64(time.Second) {
		h = append(h, history.Op{Kind: history.Acquire, Status: history.Fail, Call: at, Return: at})
	}
	afterRelease := func(status history.Status) string {
		return ProgressOf(append(h, history.Op{Kind: history.Release, Status: status, Call: end, Return: end})).Missing()
	}
	assert.Empty(t, afterRelease(history.OK))
	assert.Contains(t, afterRelease(history.Fail), "No lock was granted")
	assert.Contains(t, afterRelease(history.Unknown), "No lock was granted")
}
