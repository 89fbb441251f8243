package election_test

import (
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func TestObserveReportsOnlyChangesAtItsInterval(t *testing.T) {
	for interval, noticed := range map[time.Duration]time.Duration{
		0: 3 * time.Second, 2 * time.Second: 4 * time.Second,
	} {
		sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
			c, _ := w.Client(lockapi.Options{})
			elected := time.Now().Add(2500 * time.Millisecond)
			time.AfterFunc(time.Until(elected), func() { _, _ = election.New(c, "seat", "a").Campaign(w.Ctx) })
			var reports []time.Duration
			for leader, err := range election.Observe(w.Timeout(10*time.Second), c, "seat", interval) {
				if err == nil {
					reports = append(reports, w.Now())
				}
				if leader.Token != 0 && !leader.Since.Equal(elected) {
					t.Errorf("it leads since %v, want %v", leader.Since, elected)
				}
			}
			if !slices.Equal(reports, []time.Duration{0, noticed}) {
				t.Errorf("interval %v: reports at %v", interval, reports)
			}
		})
	}
}
