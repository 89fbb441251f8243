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

// readingLasts is how long a reading counts. A peer's clock can be set at any time, so a peer that
// has gone silent must not keep its say in the token floor. Voters renew each other's readings
// every few seconds, with their probes.
const readingLasts = 30 * time.Second

// NoteClock records the wall clock that a peer has just sent, unless that is 0.
func (p *Peers) NoteClock(id string, clock api.WallTime) {
	if clock == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.clocks) >= rememberedMax {
		clear(p.clocks)
	}
	p.clocks[id] = clockReading{clock: clock, received: time.Now()}
}

// Clock returns a peer's wall clock, extrapolated from a recent probe or from a stream that either
// node has just opened. A new leader therefore has the clocks of those who voted for it, without
// another round trip.
func (p *Peers) Clock(id string) (now api.WallTime, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.clocks[id].now()
}

// NoteRelayedClock records the majority's clock that the leader has just sent, which is 0 if it
// knows none.
func (p *Peers) NoteRelayedClock(clock api.WallTime) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.relayed = clockReading{clock: clock, received: time.Now()}
}

// RelayedClock extrapolates the clock of the last NoteRelayedClock. It is 0 unless that is recent.
func (p *Peers) RelayedClock() api.WallTime {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, _ := p.relayed.now()
	return now
}

func (r clockReading) now() (_ api.WallTime, known bool) {
	age := time.Since(r.received)
	known = r.clock != 0
	//fault:clock-reading-never-expires skip
	known = known && age <= readingLasts
	if !known {
		return 0, false
	}
	return r.clock + api.WallTime(age), true
}
