package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

func TestMajorityClock(t *testing.T) {
	const tolerance, hour = api.WallTime(ClockTolerance), api.WallTime(api.Hour)
	now := startOf(2031)
	for name, c := range map[string]struct {
		clocks []api.WallTime
		voters int
		want   api.WallTime
	}{
		"an only voter":             {[]api.WallTime{now}, 1, now},
		"no readings yet":           {[]api.WallTime{now}, 3, 0},
		"two that disagree":         {[]api.WallTime{now, now + tolerance + 1}, 2, 0},
		"two that agree":            {[]api.WallTime{now, now + tolerance}, 2, now},
		"two of three":              {[]api.WallTime{now, now}, 3, now},
		"two of five":               {[]api.WallTime{now, now}, 5, 0},
		"one of three is ahead":     {[]api.WallTime{now, now, now + hour}, 3, now},
		"one of three is behind":    {[]api.WallTime{now, now, now - hour}, 3, now},
		"one of three was not set":  {[]api.WallTime{now, now, 1}, 3, now},
		"three that all disagree":   {[]api.WallTime{now - hour, now, now + hour}, 3, 0},
		"two against two":           {[]api.WallTime{now, now, now + hour, now + hour}, 4, 0},
		"a majority is implausible": {[]api.WallTime{now, 1, 1}, 3, 0},
	} {
		for _, clocks := range kit.Permutations(c.clocks...) {
			assert.Equal(t, c.want, MajorityClock(clocks, c.voters), name)
		}
	}
}
