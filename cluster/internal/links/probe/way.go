package probe

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
)

// wayFor is how long a leader announces that it has made way. By then the election has begun.
const wayFor = time.Second

// A Way says for whom a leader has made way; see package raftpatch. It only orders the candidates.
// A voter that misses it, or whose build does not know it, campaigns as after any other silence.
type Way struct {
	Term uint64   `json:"term"`
	For  []string `json:"for"` // the IDs of the starved voters, if they are a quorum
}

// announcedWay returns the Way for this node's next message, or the zero value.
func (p *Prober) announcedWay() Way {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Now() >= p.wayEnd || p.way.For == nil {
		return Way{}
	}
	return p.way
}

// join makes way too, if the leader has done so for other voters. This node is then on the leader's
// side of the fault, so it also rests: its priority would soon bring the leadership back there.
func (p *Prober) join(way Way) {
	if len(way.For) == 0 || slices.Contains(way.For, p.Self.ID) {
		return
	}
	p.mu.Lock()
	isNew := way.Term > p.joined
	p.joined = max(p.joined, way.Term)
	p.mu.Unlock()
	if !isNew || !p.MakeWay(way.Term) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stalledEnd = p.Now() + placement.Respite
}
