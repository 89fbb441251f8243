package autopilot

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// The simulation runs real Pilots, one round at a time, on a model of the network. sim_dns_test.go
// models discovery, sim_raft_test.go Raft, and sim_node_test.go the node.

const (
	second = time.Second // the interval
	tick   = second / 4
	// roundTripMax is the longest time from a call to its reply.
	roundTripMax = 2 * tick
	// leaveTimeout is how long a platform lets a replica leave, and leaseTTL is every client's TTL.
	leaveTimeout = 30 * second
	leaseTTL     = 5 * second
)

// epoch is the wall-clock time at which a history begins.
var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

type world struct {
	rng      *rand.Rand
	now      time.Duration
	config   Config // what all replicas share
	zones    int
	steps    int        // how many changes a leader can commit in a tick
	replicas []*replica // those that run, or are paused
	clusters []*simCluster
	mail     []message
	operator operator
	anyLeft  bool     // a replica has got SIGTERM
	started  int      // number of identities
	freed    []string // addresses that can be reused

	dns         dns
	partitioned bool
	errorsIn    int           // one of that many calls of a Node fails; 0 for none
	faultAt     time.Duration // the last time at which the network or discovery was faulty
	cutAt       time.Duration // and at which the network was partitioned
	exposedAt   time.Duration // and at which a quorum depended on voters that had been leaving for a second
	warnings    []string
	alarms      []string
	problems    []string
	trace       func(format string, args ...any)
}

type replica struct {
	*State
	pilot    *Pilot
	disk     disk
	address  string
	zone     string
	side     int
	lag      int
	skew     time.Duration // of its wall clock
	full     bool          // its disk
	wasReady bool
	failed   bool          // its node has stopped
	opensAt  time.Duration // it accepts no connection before
	wakesAt  time.Duration // it is paused until then
	pausedAt time.Duration
	leftAt   time.Duration // when it got SIGTERM, or 0
	grace    time.Duration // the time from SIGTERM to SIGKILL
	lookupAt time.Duration
	heardAt  time.Duration            // when a leader last had a report from it
	told     map[string]time.Duration // when its lookups last listed each address
	members  []Replica                // its copy of the configuration
	changes  uint64                   // that its copy includes
	tail     api.Index                // its uncommitted entries
	met      member.ClusterID         // the cluster whose leader called it while it knew of none
	// unreachableAt is when each cluster was last unable to reach it.
	unreachableAt map[*simCluster]time.Duration
	// apartAt is when a partition last separated it from each replica, which might form a cluster.
	apartAt map[*replica]time.Duration
}

// A message is a call, or the reply to one.
type message struct {
	from, to *replica
	address  string // that was called
	caller   *State // set in a reply
	asked    time.Duration
	report   ReplicaReport
	arrival  time.Duration
}

func (w *world) failf(format string, args ...any) {
	w.problems = append(w.problems, fmt.Sprintf("%v: ", w.now)+fmt.Sprintf(format, args...))
}

func (w *world) newRef() member.Ref {
	w.started++
	return member.Ref{ID: fmt.Sprint("r", w.started), Instance: member.Instance{Lo: uint64(w.started)}}
}

// start starts a replica with an empty disk, sometimes at the address of an earlier one.
func (w *world) start() *replica {
	r := &replica{disk: w.newDisk(), zone: fmt.Sprint("z", w.rng.IntN(w.zones))}
	r.address = fmt.Sprintf("10.%d.0.%d:7600", w.rng.IntN(10), w.started)
	if len(w.freed) > 0 && w.rng.IntN(3) == 0 {
		r.address, w.freed = w.freed[len(w.freed)-1], w.freed[:len(w.freed)-1]
	}
	r.lag = w.rng.IntN(w.dns.lagMax + 1)
	if w.partitioned {
		r.side = w.rng.IntN(2)
	}
	w.boot(r)
	w.replicas = append(w.replicas, r)
	w.trace("%s starts at %s in %s", r.disk.ID, r.address, r.zone)
	return r
}

// boot starts a process on a replica's disk.
func (w *world) boot(r *replica) {
	if c := r.disk.cluster; c != nil && c.leader == r {
		w.depose(c)
	}
	w.open(r)
	c := w.config
	c.Address, c.Zone, c.Unconfirmed = r.address, r.zone, r.isUnconfirmed()
	if w.dns.advertised {
		c.Address = balancer
	}
	r.pilot = New(Options{
		Config: c, Node: simNode{w: w, r: r}, Logger: slog.New(slog.DiscardHandler),
		Discover:  func(context.Context) ([]string, error) { return w.ask(r) },
		Locate:    func(context.Context, []string) map[string]Ownership { return w.locate(r) },
		WallClock: func() api.WallTime { return w.clockOf(r) },
		Alarm:     func(message string, _ ...any) { w.alarms = append(w.alarms, r.disk.ID+": "+message) },
		Warn:      func(message string, _ ...any) { w.warnings = append(w.warnings, message) },
		Dial:      func(_ context.Context, address string) (*transport.Conn, error) { return nil, w.dial(r, address) },
		Elapsed:   func() time.Duration { return w.now },
		random:    w.rng.IntN,
		clock:     func() time.Time { return epoch.Add(w.now + r.skew) },
		newClusterID: func(now time.Time) member.ClusterID {
			id := member.NewClusterID(now)
			binary.BigEndian.PutUint32(id[4:], w.rng.Uint32()) // the seed must decide their order
			return id
		},
	})
	r.State, r.lookupAt, r.wakesAt = r.pilot.state, never, never
	r.met, r.failed = member.ClusterID{}, false
	r.told = make(map[string]time.Duration)
	r.unreachableAt = make(map[*simCluster]time.Duration)
	r.apartAt = make(map[*replica]time.Duration)
}

func (w *world) clockOf(r *replica) api.WallTime {
	return api.WallTime(epoch.Add(w.now + r.skew).UnixNano())
}

func (w *world) exit(r *replica) {
	w.trace("%s exits", r.disk.ID)
	w.replicas = slices.DeleteFunc(slices.Clone(w.replicas), func(other *replica) bool { return other == r })
	w.freed = append(w.freed, r.address)
}

func (w *world) crash(r *replica) {
	w.dns.lingering[r.address] = w.now + time.Duration(w.rng.IntN(8))*second
	w.exit(r)
}

// terminate sends SIGTERM to a replica that leaves for good, and SIGKILL after a grace period.
func (w *world) terminate(r *replica, grace time.Duration) {
	if r.leftAt == 0 && !w.isPaused(r) {
		w.trace("%s leaves within %v", r.disk.ID, grace)
		r.leftAt, r.grace, w.anyLeft = w.now, grace, true
		r.pilot.with(func(s *State) { s.Leave(leaveFor) })
	}
}

func (w *world) pause(r *replica, d time.Duration) {
	w.trace("%s is paused for %v", r.disk.ID, d)
	r.pausedAt, r.wakesAt = w.now, w.now+d
}

func (w *world) isPaused(r *replica) bool { return w.now < r.wakesAt }

// accepts reports whether a connection from one replica reaches another.
func (w *world) accepts(from, to *replica) bool {
	return to != nil && to.side == from.side && !w.isPaused(to) && (w.now >= to.opensAt || from == to)
}

func (w *world) pick() *replica { return w.replicas[w.rng.IntN(len(w.replicas))] }

func (w *world) at(address string) *replica {
	for _, r := range w.replicas {
		if r.address == address {
			return r
		}
	}
	return nil
}

// run advances the world by d.
func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end && len(w.problems) == 0; {
		w.now += tick
		w.publish()
		if w.partitioned || w.dns.failing || slices.ContainsFunc(w.replicas, w.isDeaf) {
			w.faultAt = w.now
		}
		if w.partitioned {
			w.cutAt = w.now
		}
		for _, c := range w.clusters {
			w.replicate(c)
		}
		for _, r := range w.replicas {
			if !w.isPaused(r) {
				w.act(r)
			}
		}
		w.remind()
		w.deliver()
		w.check()
	}
}

func (w *world) isDeaf(r *replica) bool { return w.isPaused(r) || w.now < r.opensAt }

// act is one round of each of a Pilot's goroutines.
func (w *world) act(r *replica) {
	ctx, p := context.Background(), r.pilot
	if r.NeedsLookups() && w.now-r.lookupAt >= second {
		r.lookupAt = w.now
		p.lookUpOnce(ctx)
	}
	for range w.steps {
		if c := r.disk.cluster; c == nil || c.leader != r || p.lead(ctx) > 0 {
			break
		}
	}
	d, err := decisions{}, errInjected
	if !r.failed {
		d, err = p.round(ctx)
	}
	if err == nil && d.retirement.Ended {
		d.calls = r.Audience()
	}
	if err == nil && d.removed {
		p.node.CheckRemoved(ctx)
	}
	if r.failed {
		err = errInjected
	}
	stopped := err != nil || r.disk.Retired != nil
	if !stopped && !r.wasReady && r.Unready() == "" {
		r.wasReady = true
		w.checkReady(r)
	}
	for _, address := range d.calls {
		if err == nil && (!d.released || d.retirement.Ended) {
			w.send(r, address)
		}
	}
	if r.stopping && r.leaving == staying && err == nil && d.released {
		for _, address := range r.liveMembers() {
			w.send(r, address)
		}
	}
	switch {
	case r.leaving != staying && err == nil && (stopped || d.released):
		w.leave(r, nil)
	case r.leaving != staying && err == nil && r.timeToLeave() <= 0:
		w.leave(r, errTimeout)
	case r.leftAt > 0 && (stopped || d.released || w.now-r.leftAt >= r.grace):
		w.exit(r)
	case stopped || d.released:
		w.boot(r)
	}
}

func (w *world) send(from *replica, address string) {
	own := from.pilot.outgoing(address)
	w.mail = append(w.mail, message{from: from, address: address, asked: own.Uptime, report: own, arrival: w.delayed()})
}

// delayed returns the arrival time of a message.
func (w *world) delayed() time.Duration { return w.now + time.Duration(w.rng.IntN(8)/7)*tick }

var errTimeout = errors.New("timeout")

func (w *world) deliver() {
	var later []message
	for i := 0; i < len(w.mail); i++ { // replies are appended
		switch m := w.mail[i]; {
		case m.arrival > w.now:
			later = append(later, m)
		case m.caller == nil:
			w.deliverCall(&m)
		case m.caller == m.to.State && m.to.side == m.from.side && !w.isPaused(m.to):
			m.to.pilot.with(func(s *State) { s.ReceiveReply(m.address, m.asked, m.report) })
		}
	}
	w.mail = append(w.mail[:0], later...)
}

func (w *world) deliverCall(m *message) {
	to := w.at(m.address)
	if m.address == balancer && len(w.replicas) > 0 {
		to = w.pick()
	}
	switch {
	case w.isPaused(m.from):
	case !w.accepts(m.from, to):
		m.from.pilot.callFailed(context.Background(), m.address, errTimeout)
	case to == m.from && m.report.Ref == to.Self:
		m.from.pilot.callFailed(context.Background(), m.address, transport.ErrSelf)
	case m.report.Ref == to.Self:
		m.from.pilot.callFailed(context.Background(), m.address, transport.ErrCopy)
	default:
		if m.report.Roster != nil && !to.Cluster().Known() {
			to.met = m.report.Cluster
		}
		if to.term != nil && m.report.Cluster == to.cluster {
			m.from.heardAt = w.now
		}
		reply := to.pilot.incoming(m.report)
		if to.Cluster().Known() && to.Cluster() != to.met {
			to.met = member.ClusterID{}
		}
		if m.report.Ref == m.from.Self && m.asked <= m.from.now { // the caller is still running
			w.mail = append(w.mail, message{
				from: to, to: m.from, address: m.address, caller: m.from.State, asked: m.asked, report: reply,
				arrival: w.delayed(),
			})
		}
	}
}
