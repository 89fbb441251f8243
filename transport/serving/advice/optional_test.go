package advice

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// One program locks a and then b, and another waits for them in the opposite order. That can
// deadlock only if the first depends on b. How it got a does not matter.
func TestOrdersOfOptionalLocks(t *testing.T) {
	who := unrestricted(t)
	request := func(wait api.Duration, need uint32, names ...string) api.Command {
		c := api.Command{Op: api.OpAcquire, Owner: "o", Wait: wait, Need: need}
		for _, name := range names {
			c.Specs = append(c.Specs, backend.Exclusive(name))
		}
		return c
	}
	waitForA := request(api.Forever, 0, "a")
	for what, c := range map[string]struct {
		first, second api.Command
		want          []string
	}{
		"tries the second":       {waitForA, request(0, 0, "b"), nil},
		"tries several":          {waitForA, request(0, 0, "b", "c"), nil},
		"needs one of two":       {waitForA, request(api.Forever, 1, "b", "c"), nil},
		"needs both of two":      {waitForA, request(api.Forever, 2, "b", "c"), []string{"a b"}},
		"waits with a timeout":   {waitForA, request(api.Hour, 0, "b"), []string{"a b"}},
		"tries only the first":   {request(0, 0, "a"), request(api.Forever, 0, "b"), []string{"a b"}},
		"chooses only the first": {request(api.Forever, 1, "a", "c"), request(api.Forever, 0, "b"), []string{"a b"}},
	} {
		t.Run(what, func(t *testing.T) {
			inBubble(t, func(m *machine, a *Advisor) {
				one := m.open("one", api.Hour)
				c.first.Session, c.second.Session = one, one
				m.release(one, m.apply(c.first).Grant, m.apply(c.second).Grant)
				m.inTurn(m.open("two", api.Hour), "o", "b", "a")
				if got := found(a, who); !slices.Equal(got, c.want) {
					t.Errorf("%q, want %q", got, c.want)
				}
			})
		})
	}
}
