package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// etcd's Go client (3.7.1, deadlineLoop in client/v3/lease.go) looks for expired leases once a
// second. A partitioned holder therefore keeps working for up to a second after its TTL, and the
// lease must outlast that.
//
//fault:etcd-lease-grace-too-short
func TestEtcdLeaseOutlastsItsClient(t *testing.T) {
	raised := NewAt(api.LevelFirst)
	raised.raise(&api.Command{Level: api.LevelSecond})
	for name, c := range map[string]struct {
		state *State
		want  api.Duration
	}{
		"new":                  {New(), 3 * api.Second / 2},
		"raised":               {raised, 3 * api.Second / 2},
		"restored":             {restored(t, New()), 3 * api.Second / 2},
		"first level":          {NewAt(api.LevelFirst), api.Second / 2},
		"first level restored": {restored(t, NewAt(api.LevelFirst)), api.Second / 2},
	} {
		if got := api.Duration(c.state.space.Grace); got != c.want {
			t.Errorf("%s: a lease outlives its TTL by %v, want %v", name, got, c.want)
		}
	}
}
