package peers

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A stamp is part of the first message in each direction of every stream.
type stamp struct {
	Clock api.WallTime `json:"clock,omitempty"`
}

// A clockReading is a peer's wall clock, and when this node received it.
type clockReading struct {
	clock    api.WallTime
	received time.Time // only its monotonic part is used
}

func (p *Peers) stamp() stamp { return stamp{Clock: p.WallClock()} }

// noteStamp records a peer's clock.
func (p *Peers) noteStamp(id string, s stamp) {
	if s.Clock == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.clocks) >= rememberedMax {
		clear(p.clocks)
	}
	p.clocks[id] = clockReading{clock: s.Clock, received: time.Now()}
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
