package verdict

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// This history is from a real run. A Redis client with a constant value sent a release while there
// was no leader, retried it, and locked again. The first release then ended the new hold.
func TestDuplicateAfterOutage(t *testing.T) {
	const ms = int64(time.Millisecond)
	hold := func(by, name string, token uint64, asked, from, to int64) history.Attempt {
		return history.Attempt{
			By: by, Name: name, Token: token, Requested: asked * ms, From: from * ms, To: to * ms, Left: to * ms,
		}
	}
	for name, change := range map[string]func(s *history.Trace){
		"as recorded":      nil,
		"another client's": func(s *history.Trace) { s.Events[0].By = "Redisson" },
		"another lock's":   func(s *history.Trace) { s.Events[0].Name = "b" },
		"a unique value":   func(s *history.Trace) { s.Events[0].Kind = "" },
		"beyond the limit": func(s *history.Trace) { s.Events[0].From = 22_000 * ms },
		"without an outage": func(s *history.Trace) {
			s.Attempts = append(s.Attempts, hold("Go", "b", 2600, 30_000, 30_260, 30_300))
		},
	} {
		s := &history.Trace{
			Attempts: []history.Attempt{
				hold("lockd run", "a", 2880, 25_595, 32_689, 32_716), hold("Redis", "a", 0, 32_431, 32_709, 35_430),
			},
			Events: []history.Event{{Kind: history.Duplicate, By: "Redis", Name: "a", From: 27_798 * ms, To: 32_742 * ms}},
		}
		if change != nil {
			change(s)
		}
		if found := CrossProtocol(s, time.Minute); (len(found) == 0) != (change == nil) {
			t.Errorf("%s: %v", name, found)
		}
	}
}
