//go:build unix

package jobqueue

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

func TestJudgeRequiresEachEvent(t *testing.T) {
	q := &Queue{Libraries: []Library{{Name: "a"}, {Name: "b"}}}
	required := []Event{
		{handoff, "a", "a"}, {handoff, "a", "b"}, {handoff, "b", "a"}, {handoff, "b", "b"},
		{kind: afterKill}, {kind: duplicateBusy}, {kind: duplicateEnded}, {kind: secondStage}, {kind: oldTicket},
		{kind: contenderLost}, {kind: revocation}, {kind: afterEnqueue},
	}
	for _, l := range q.Libraries {
		for _, kind := range []eventKind{freedByBlock, afterFailure, handedOffStage, failedEnqueue, discard, partitioned} {
			required = append(required, Event{kind: kind, from: l.Name})
		}
		for _, kind := range []grantKind{mutexes, readLocks, permits, sets} {
			required = append(required, Event{resumedKind, string(kind), l.Name})
		}
	}
	counts := make(map[Event]int)
	_, missing := q.Judge(counts, time.Second)
	assert.Len(t, missing, len(required), "even the shortest run needs one of each")
	for _, e := range required {
		counts[e] = 10
	}
	facts, missing := q.Judge(counts, 10*time.Minute)
	assert.Empty(t, missing)
	assert.Contains(t, facts, "handoffs from a: 10 to a; 10 to b")

	counts[Event{handoff, "b", "a"}]--
	_, missing = q.Judge(counts, 10*time.Minute)
	assert.Equal(t, []string{"9 handoffs from b to a, want at least 10"}, missing)
}

func TestFailureShowsNoTicket(t *testing.T) {
	const key = "000102030405060708090a0b0c0d0e0f"
	crash := clientdriver.Options{Command: []string{"sh", "-c", fmt.Sprintf("echo lockd1.eA.%s >&2; exit 3", key)}}
	q := &Queue{Libraries: []Library{{Name: "broken", Driver: crash}}, Record: history.NewRecorder()}
	_, err := q.Run(t.Context())
	require.ErrorContains(t, err, "lockd1.eA.KEY")
	assert.NotContains(t, err.Error(), key)
}
