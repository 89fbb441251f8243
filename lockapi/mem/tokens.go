package mem

import (
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A fenced resource, such as a row in a test database, can outlive a state machine. So a new one
// continues above earlier processes' tokens, like a new cluster, and above this process's.
var (
	// floor is read at initialization, because the year is 2000 in a testing/synctest bubble.
	floor = fsm.FloorAt(api.WallTime(time.Now().UnixNano()))
	// highest is the highest token of all state machines in this process.
	highest atomic.Uint64 //nolint:gochecknoglobals // tests share nothing else
)

// newState returns a state whose tokens are higher than all earlier ones. No other process shares
// it, so it supports everything.
func newState() *fsm.State {
	if last := max(floor, api.Token(highest.Load())); last > 0 {
		return fsm.NewAfter(api.LevelLatest, last)
	}
	return fsm.New() // the clock is not plausible
}

// floorInterval is how often an entry carries a floor.
const floorInterval = api.Second

// nextFloor returns the floor for an entry at a machine time. Most entries have none, and are
// spared reading the wall clock. mu is held.
func (m *machine) nextFloor(now api.Instant) api.Token {
	if now < m.floorDue {
		return 0
	}
	m.floorDue = now.Add(floorInterval)
	return fsm.FloorAt(api.WallTime(time.Now().UnixNano()))
}

// noteToken records a state's last token for newState.
func noteToken(last api.Token) {
	for old := highest.Load(); uint64(last) > old; old = highest.Load() {
		if highest.CompareAndSwap(old, uint64(last)) {
			return
		}
	}
}
