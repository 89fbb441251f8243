package bootstrap

import (
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
)

// Sightings tell a Driver which cluster its empty node has met in a handshake. They exist before
// the peers that report this, which the Driver needs in turn.
type Sightings struct {
	changed chan struct{} // becomes Driver.changed

	mu    sync.Mutex // guards the fields below
	first member.ClusterID
	last  time.Time // of any cluster
}

// NewSightings returns Sightings for one Driver.
func NewSightings() *Sightings { return &Sightings{changed: make(chan struct{}, 1)} }

// Add records that a member of a cluster has made contact with this empty node, even if its stream
// is refused. The leader's attempts to replicate might be all that a wiped member sees.
func (s *Sightings) Add(c member.ClusterID) {
	defer wait.Wake(s.changed)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.first.Known() {
		s.first = c
	}
	s.last = time.Now()
}

func (s *Sightings) read() (first member.ClusterID, last time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.first, s.last
}

// lock locks d.mu, and passes the sightings to the formation. So the caller knows of every
// handshake that has preceded the lock. A later one wakes the driver.
func (d *Driver) lock() {
	d.mu.Lock()
	if d.Passive {
		return // the autopilot decides what a fleet's node remembers
	}
	if first, last := d.Sightings.read(); first.Known() {
		d.formation.sight(datadir.Sighting{Cluster: first})
		d.formation.sightedUntil = last.Sub(d.startedAt) + recentFor
	}
}
