package autopilot

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
)

// The simulation runs real States, as a Pilot does, on a model of the network and of discovery.
// sim_raft_test.go models Raft.

const (
	second = time.Second // the interval
	tick   = second / 4
	// leaveTimeout is how long a replica may take to leave, and leaseTTL is every client's TTL.
	leaveTimeout = 20 * second
	leaseTTL     = 5 * second
)

type world struct {
	rng      *rand.Rand
	now      time.Duration
	config   Config // what all replicas share
	zones    int
	replicas []*replica // those that run
	clusters []*simCluster
	mail     []message
	anyLeft  bool     // a replica has got SIGTERM
	started  int      // number of identities
	freed    []string // addresses that can be reused

	dns         dns
	partitioned bool
	faultAt     time.Duration // the last time at which the network or discovery was faulty
	problems    []string
	trace       func(format string, args ...any)
}

// dns is the model of discovery.
type dns struct {
	history    [][]string // the published addresses at each tick
	lagMax     int        // a replica's answers are up to this many ticks old
	failing    bool
	dropsEarly bool                     // a replica leaves the list when it gets SIGTERM
	readyOnly  bool                     // only replicas with a leader are listed
	dropsSide  bool                     // replicas on side 1 of a partition are not listed
	bySide     bool                     // each side of a partition sees only itself
	lingering  map[string]time.Duration // until when the addresses of crashed replicas are listed
}

type replica struct {
	*State
	disk      disk
	address   string
	zone      string
	side      int
	lag       int
	startedAt time.Duration
	leftAt    time.Duration // when it got SIGTERM, or 0
	lookupAt  time.Duration
	answer    []string         // of its last lookup; nil if that failed
	members   []Replica        // its copy of the configuration
	changes   uint64           // that its copy includes
	met       member.ClusterID // the cluster whose leader called it while it knew of none
	// unreachableAt is when each cluster was last unable to reach it.
	unreachableAt map[*simCluster]time.Duration
	// apartAt is when a partition last separated it from each replica, which might form a cluster.
	apartAt map[*replica]time.Duration
}

// A disk is a data directory.
type disk struct {
	member.Ref
	cluster *simCluster
	seen    member.ClusterID
	retired member.Retirement
	awaited member.Ending
}

// A message is a call, or the reply to one.
type message struct {
	from    *replica
	to      string
	caller  *State // set in a reply
	asked   time.Duration
	report  Report
	arrival time.Duration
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
	r := &replica{disk: disk{Ref: w.newRef()}, zone: fmt.Sprint("z", w.rng.IntN(w.zones))}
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
	c := w.config
	c.Self, c.Address, c.Zone, c.Seen, c.Retired = r.disk.Ref, r.address, r.zone, r.disk.seen, r.disk.retired
	c.Resumed = r.disk.cluster != nil
	c.Awaited, r.disk.retired = r.disk.awaited, member.Retirement{}
	r.State, r.startedAt, r.lookupAt = NewState(c), w.now, never
	r.met = member.ClusterID{}
	r.unreachableAt = make(map[*simCluster]time.Duration)
	r.apartAt = make(map[*replica]time.Duration)
}

// startOver retires a replica's disk, and restarts it as a new node with the same ID.
func (w *world) startOver(r *replica, why member.Retirement) {
	w.trace("%s starts over", r.disk.ID)
	r.disk = disk{Ref: member.Ref{ID: r.disk.ID, Instance: w.newRef().Instance}, retired: why}
	if !why.Ended {
		r.disk.seen = why.Cluster
	}
	r.members, r.changes = nil, 0
	w.boot(r)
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

func (w *world) terminate(r *replica) {
	if r.leftAt == 0 {
		w.trace("%s leaves", r.disk.ID)
		r.leftAt, w.anyLeft = w.now, true
		r.Leave(LeavingSoon)
	}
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

func (w *world) publish() {
	var listed []string
	for _, r := range w.replicas {
		hidden := w.dns.dropsEarly && r.leftAt > 0 || w.dns.readyOnly && r.Attached() == nil ||
			w.dns.dropsSide && r.side == 1
		if !hidden {
			listed = append(listed, r.address)
		}
	}
	for _, address := range w.freed {
		if w.dns.lingering[address] > w.now {
			listed = append(listed, address)
		}
	}
	w.dns.history = append(w.dns.history, listed)
}

// lookup returns what discovery would tell a replica now.
func (w *world) lookup(r *replica) ([]string, error) {
	if w.dns.failing {
		return nil, errors.New("server misbehaving")
	}
	listed := w.dns.history[max(0, len(w.dns.history)-1-r.lag)]
	if !w.dns.bySide {
		return listed, nil
	}
	return slices.DeleteFunc(slices.Clone(listed), func(address string) bool {
		other := w.at(address)
		return other == nil || other.side != r.side
	}), nil
}

// run advances the world by d.
func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end && len(w.problems) == 0; {
		w.now += tick
		w.publish()
		for _, r := range w.replicas {
			r.Advance(w.now - r.startedAt)
			if w.partitioned || w.dns.failing {
				w.faultAt = w.now
			}
		}
		for _, c := range w.clusters {
			w.replicate(c)
		}
		for _, r := range w.replicas {
			w.act(r)
		}
		w.deliver()
		w.check()
	}
}

// act is one round of Pilot.Run and Pilot.Lead.
func (w *world) act(r *replica) {
	if r.NeedsLookups() && w.now-r.lookupAt >= second {
		answer, err := w.lookup(r)
		r.answer, r.lookupAt = answer, w.now
		r.Listed(r.now, answer, err)
	}
	if r.leftAt > 0 && w.now-r.leftAt == patienceMax*second {
		r.Leave(LeavingNow)
	}
	r.Update(w.facts(r))
	if c := r.disk.cluster; c != nil && c.leader == r {
		w.lead(r, c)
	}
	retirement, retires := r.Retirement()
	if retirement.Ended {
		for _, address := range r.Audience() {
			w.send(r, address)
		}
	}
	r.disk.awaited = r.Awaiting()
	_, forms := r.MayForm()
	removed := r.SeemsRemoved() && !r.disk.cluster.has(r.disk.Ref)
	switch {
	case r.leftAt > 0 && (retires || removed || r.Released() || w.now-r.leftAt >= leaveTimeout):
		w.exit(r)
		return
	case retires:
		w.startOver(r, retirement)
		return
	case removed:
		w.startOver(r, member.Retirement{Ending: member.Ending{Cluster: r.disk.cluster.id}})
		return
	case forms:
		w.form(r)
	case r.disk.cluster == nil:
		r.disk.seen = r.Cluster()
	}
	for _, address := range r.Calls(w.rng.IntN) {
		w.send(r, address)
	}
}

func (w *world) send(from *replica, to string) {
	w.mail = append(w.mail, message{from: from, to: to, asked: from.now, report: from.Report(), arrival: w.delayed()})
}

// delayed returns the arrival time of a message.
func (w *world) delayed() time.Duration { return w.now + time.Duration(w.rng.IntN(8)/7)*tick }

func (w *world) deliver() {
	var later []message
	for i := 0; i < len(w.mail); i++ { // replies are appended
		m := w.mail[i]
		to := w.at(m.to)
		switch {
		case m.arrival > w.now:
			later = append(later, m)
		case to == nil || to.side != m.from.side:
			if m.caller == nil {
				m.from.CallFailed(m.to, errors.New("timeout"))
			}
		case m.caller == nil:
			if m.report.Roster != nil && !to.Cluster().Known() {
				to.met = m.report.Cluster
			}
			to.Receive(m.report)
			if to.Cluster().Known() && to.Cluster() != to.met {
				to.met = member.ClusterID{}
			}
			w.mail = append(w.mail, message{
				from: to, to: m.from.address, caller: m.from.State, asked: m.asked, report: to.Report(), arrival: w.delayed(),
			})
		case m.caller == to.State && m.asked <= to.now:
			to.ReceiveReply(m.from.address, m.asked, m.report)
		}
	}
	w.mail = append(w.mail[:0], later...)
}

// lead raises the tokens, or carries out one step.
func (w *world) lead(r *replica, c *simCluster) {
	step, due := r.Plan()
	switch {
	case w.quorum(c, r.side) == nil:
	case c.token < r.Floor():
		c.token = r.Floor()
	case !due:
	case step.Action == End:
		w.trace("%s ends %v", r.disk.ID, c)
		c.end(w, r.Rival())
		r.End(member.Ending{Cluster: c.id, Token: c.token, Quiet: leaseTTL})
	default:
		w.execute(r, c, step)
	}
}

func (w *world) execute(leader *replica, c *simCluster, step planner.Step) {
	w.trace("%v: %v", c, step)
	who := member.Ref{ID: step.ID, Instance: step.Instance}
	i := slices.IndexFunc(c.members, func(m Replica) bool { return m.Ref == who })
	c.members = slices.Clone(c.members)
	switch step.Action {
	case planner.Join:
		r := w.at(step.Address)
		if r == nil || r.disk.Ref != who || r.side != leader.side || r.disk.cluster != nil && r.disk.cluster != c {
			leader.StepFailed(step)
			return
		}
		r.disk.cluster = c
		c.members = append(c.members, Replica{Ref: who, Address: step.Address})
		c.joinedAt[who] = w.now
	case planner.Promote, planner.Demote:
		c.members[i].Voter = step.Action == planner.Promote
	case planner.Remove:
		c.members = slices.Delete(c.members, i, i+1)
	case planner.Transfer:
		c.leader = w.member(c, c.members[i])
	default:
		w.failf("unexpected step %v", step)
	}
	c.changes++
	leader.members, leader.changes = c.members, c.changes
	w.checkStep(c, step)
}

func (w *world) form(r *replica) {
	c := &simCluster{
		members:  []Replica{{Ref: r.disk.Ref, Address: r.address, Voter: true}},
		token:    api.Token(w.now) + api.Token(w.rng.Int64N(int64(time.Minute))), // the floor, by a clock that is ahead
		joinedAt: make(map[member.Ref]time.Duration), knownTo: make(map[*replica]bool), grantedAt: never, endedAt: forever,
	}
	c.id[0], c.id[15] = byte(len(w.clusters)/2), byte(len(w.clusters)+1)^byte(w.rng.IntN(2)<<7)
	w.trace("%s forms %v", r.disk.ID, c)
	w.checkForming(r)
	for other, at := range r.apartAt {
		other.unreachableAt[c] = at
	}
	w.clusters = append(w.clusters, c)
	r.disk.cluster, r.members = c, c.members
	r.Update(w.facts(r))
}
