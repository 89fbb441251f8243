package peers

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A stamp is part of the first message in each direction of every stream. Older builds omit it.
type stamp struct {
	Clock api.WallTime `json:"clock,omitempty"`
	Draft int          `json:"draft,omitempty"` // see fsm.Draft
}

// A clockReading is a peer's wall clock, and when this node received it.
type clockReading struct {
	clock    api.WallTime
	received time.Time // only its monotonic part is used
}

func (p *Peers) stamp() stamp { return stamp{Clock: p.WallClock(), Draft: fsm.Draft} }

// checkStamp records a peer's clock. It returns an error if the peer's build, which supports
// feature levels up to level, would apply the log differently. Neither node stops, since neither
// knows which build the operator wants.
func (p *Peers) checkStamp(id string, level api.Level, s stamp) error {
	if level == api.LevelLatest && s.Draft != fsm.Draft {
		err := fmt.Errorf("node %s has draft %d of feature level %d, and this node has draft %d: "+
			"run the same build on all nodes", id, s.Draft, level, fsm.Draft)
		p.LogRefusal(id, err)
		return err
	}
	if s.Clock == 0 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.clocks) >= rememberedMax {
		clear(p.clocks)
	}
	p.clocks[id] = clockReading{clock: s.Clock, received: time.Now()}
	return nil
}

// Clock returns a peer's wall clock, extrapolated from the latest stream that either node opened.
// A new leader therefore has the clocks of those who voted for it, without another round trip.
func (p *Peers) Clock(id string) (now api.WallTime, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	reading, known := p.clocks[id]
	if !known {
		return 0, false
	}
	return reading.clock + api.WallTime(time.Since(reading.received)), true
}
