package forward

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

func TestProgress(t *testing.T) {
	const lagMax = time.Second
	var p progress
	for i, ping := range []struct {
		applied, leader api.Index
		at              time.Duration
		want            bool
	}{
		{0, 5000, 0, false},
		{4999, 6000, lagMax / 2, false},
		{5000, 7000, lagMax, true},
		{5999, 7100, lagMax + 1, false}, // the first mark is too old
		{6000, 7200, lagMax + 2, true},
		{7200, 7200, time.Hour, true}, // idle
		{7200, 7201, time.Hour + lagMax, true},
		{7200, 7201, time.Hour + 2*lagMax, false}, // it does not store the last entry
	} {
		p.note(ping.applied, mark{ping.leader, ping.at}, lagMax)
		if p.caughtUp != ping.want {
			t.Errorf("ping %d (applied %d of %d, at %v): caught up is %t, want %t",
				i, ping.applied, ping.leader, ping.at, p.caughtUp, ping.want)
		}
	}
}
