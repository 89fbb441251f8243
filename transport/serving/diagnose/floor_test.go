package diagnose

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func TestWrongClockIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		years   []int // of n1, n2 and so on
		counter int   // the year that the tokens have reached
		want    []string
	}{
		"all agree":        {[]int{2031, 2031, 2031}, 2031, nil},
		"one is ahead":     {[]int{2031, 2036, 2031}, 2031, []string{"n2: wrong clock: it shows 2036"}},
		"one is behind":    {[]int{2031, 2031, 2027}, 2031, []string{"n3: wrong clock: it shows 2027"}},
		"two are not set":  {[]int{1971, 2031, 1971}, 2031, []string{"n1: implausible", "n3: implausible"}},
		"two disagree":     {[]int{2036, 2031}, 2031, []string{": the clocks disagree: it is 2031"}},
		"all were ahead":   {[]int{2031, 2031, 2031}, 2036, []string{": the counter"}},
		"one stayed ahead": {[]int{2036, 2031, 2031}, 2036, []string{"n1: wrong clock", ": the counter"}},
	} {
		var s Survey
		for i, year := range c.years {
			h := admin.NodeHealth{Responded: true}
			h.WallClock = api.WallTime(time.Date(year, 1, 1, 0, 0, i, 0, time.UTC).UnixNano())
			if year < 2026 {
				h.Condition.Floor = "implausible"
			} else if year < c.counter {
				h.Condition.Floor = "the counter is ahead"
			}
			s.members = append(s.members, Member{admin.NodeStatus{ID: fmt.Sprint("n", i+1)}, h})
		}
		got := wrongClocks(&s)
		right := len(got) == len(c.want)
		for i := 0; right && i < len(got); i++ {
			right = strings.HasPrefix(got[i].Node+": "+got[i].Problem, c.want[i])
		}
		if !right {
			t.Errorf("%s: got %+v; want %q", name, got, c.want)
		}
	}
}
