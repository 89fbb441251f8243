package autopilot

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

// A Node is what a Pilot acts on.
type Node interface {
	Facts() Facts
	// Record returns the data directory's record, and Amend changes it durably. After an error, the
	// node has stopped.
	Record() datadir.Record
	Amend(func(*datadir.Record)) error

	// Resume lets an unconfirmed node take part in Raft. After an error, the node has stopped.
	Resume() error
	// SetAside stops the node, whose next start sets the whole directory aside.
	SetAside(why error)
	// Restart stops a retired node, so that its owner opens it again.
	Restart()
	// CheckRemoved calls Pilot.Removed if the leader confirms that the node is no member.
	CheckRemoved(context.Context)

	// The rest are for the leader.

	// Barrier returns once all earlier configuration changes are committed.
	Barrier(context.Context) error
	Execute(context.Context, planner.Step) error
	RaiseTokens(context.Context, api.Token) error
	// Supersede commits that another cluster is among this one's Facts.Predecessors.
	Supersede(context.Context, member.ClusterID) error
	LongestLease() time.Duration
	// Stores reports whether the cluster has stored values, tickets or long sessionless holds.
	Stores() bool
	// WindDown stops all granting for as long as this node leads, and tells the holders to stop. It
	// returns how many locks are still held. Sessions then expire even during a suspension.
	WindDown(context.Context) (holding int, err error)
	Sessions() int // that are open
	// TakeOver begins a new leadership, which ends a wind-down, and the context of Pilot.Lead.
	TakeOver()
	// BeforeEnd precedes the record that the cluster has ended.
	BeforeEnd()
	// Ending describes the cluster as of now. It fails unless this node is the only voter.
	Ending(context.Context) (member.Ending, error)
}

// Options configure a Pilot.
type Options struct {
	Config
	Node Node
	// Discover lists the replicas' addresses. With an error, it may return some of them.
	Discover func(context.Context) ([]string, error)
	// Locate says which of these addresses are this replica's own. It may resolve names.
	Locate func(context.Context, []string) map[string]Ownership
	// Dial opens a transport.KindFleet stream.
	Dial func(ctx context.Context, address string) (*transport.Conn, error)
	// HeartbeatTimeout is Raft's, by which the limits on calls and steps scale.
	HeartbeatTimeout time.Duration
	// Elapsed is the clock on which leaders count. The wait for an ended cluster's leases needs it
	// too, because a time daemon could shorten that while it lengthens the leases.
	Elapsed func() time.Duration
	// WallClock is what the replica reports for the token floor.
	WallClock func() api.WallTime
	Logger    *slog.Logger
	// Alarm and Warn log what an operator must see even if the program has no logger.
	Alarm, Warn func(message string, args ...any)

	// The simulation sets these.
	clock        func() time.Time
	random       func(n int) int
	newClusterID func(time.Time) member.ClusterID
}

// A Pilot runs a State: it feeds it reports, lookups and facts, and carries out its decisions. It
// is safe for concurrent use.
type Pilot struct {
	options   Options
	node      Node
	startedAt time.Duration // by Elapsed
	links     links
	wakeRun   chan struct{} // capacity 1
	wakeLead  chan struct{} // capacity 1
	wakeLook  chan struct{} // capacity 1
	released  chan struct{} // closed when a leaving or stopping replica can exit

	suspension atomic.Pointer[published]
	ending     atomic.Bool // the leader is about to end its cluster

	mu      sync.Mutex // guards the fields below; never held across I/O
	state   *State
	leader  string        // as last published
	changed chan struct{} // see Status.Changed

	// Used only by Lead:
	committed    bool          // all changes of the configuration are
	longestLease time.Duration // finding it visits every session
	leaseDue     time.Duration
	holding      int // locks that were held at the last step of a wind-down

	// Used only by Run:
	alarmed   member.ClusterID // the last rival that was reported
	waiting   string           // as last logged
	problems  []string         // as of the last round
	checkedAt time.Duration    // when CheckRemoved was last called
}

// A published Suspension has the time at which it was decided.
type published struct {
	Suspension
	at time.Time
}

// New returns a Pilot that does nothing until Run is called.
func New(o Options) *Pilot {
	if o.clock == nil {
		o.clock, o.random, o.newClusterID = time.Now, rand.IntN, member.NewClusterID
	}
	o.load(new(o.Node.Record()))
	p := &Pilot{
		options: o, node: o.Node, startedAt: o.Elapsed(), links: newLinks(o.Dial), state: NewState(o.Config),
		wakeRun: make(chan struct{}, 1), wakeLead: make(chan struct{}, 1), wakeLook: make(chan struct{}, 1),
		released: make(chan struct{}), changed: make(chan struct{}),
	}
	p.with(func(*State) {})
	return p
}

func (p *Pilot) now() time.Duration { return p.options.Elapsed() - p.startedAt }

// gap returns the time between two readings. The monotonic clock stops while a host or a virtual
// machine is suspended. A wall clock that jumps only looks like a pause.
func gap(from, to time.Time) time.Duration { return max(to.Sub(from), to.Round(0).Sub(from)) }

// wasPaused reports whether the process cannot have run throughout.
func (p *Pilot) wasPaused(from, to time.Time) bool {
	return gap(from, to) > freshFor*p.options.Interval
}

// wasOut reports whether a pause was long enough for a recovery to begin.
func (p *Pilot) wasOut(from, to time.Time) bool { return gap(from, to) > deadAfter*p.options.Interval }

// with calls f with the state as of now, and publishes what has changed.
func (p *Pilot) with(f func(*State)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.options.clock()
	p.state.Advance(p.now())
	if last := p.suspension.Load(); last != nil && p.wasPaused(last.at, now) {
		p.state.Paused()
		if p.wasOut(last.at, now) {
			p.state.returnedAt = p.state.now
		}
		//fault:suspended-cluster-looks-steady false
		if gap(last.at, now) > steadyFor*p.options.Interval {
			p.state.steadyAt = forever
		}
	}
	f(p.state)
	p.suspension.Store(&published{p.state.Suspension(), now})
	leader := ""
	if p.state.Attached() != nil {
		leader = p.state.leader
	}
	if leader != p.leader {
		p.leader = leader
		close(p.changed)
		p.changed = make(chan struct{})
	}
}

// decisions are the results of one round of Run.
type decisions struct {
	cluster     member.ClusterID
	awaiting    member.Ending
	previous    member.Retirement
	endings     []member.Ending
	established bool
	calls       []string
	form        bool
	level       api.Level
	awaitBackup bool
	ended       member.Ending // of the youngest cluster that has ended
	retire      bool
	retirement  member.Retirement
	released    bool
	removed     bool // this node takes itself for a member, but the leader does not
	rival       *member.Rival
	own         []string // problems of this replica
	fleet       []string // those that it sees as the leader
	waiting     string
	pause       time.Duration
}

func decide(s *State, random func(n int) int) (d decisions) {
	d.cluster = s.Cluster()
	d.calls = s.Calls(random)
	d.pause = s.Pause()
	d.level, d.form = s.MayForm()
	d.awaitBackup = d.form && s.awaitsBackup()
	d.awaiting = s.Awaiting()
	d.previous, d.endings, d.established = s.Retired, s.Endings, s.Established
	if len(s.endings) > 0 {
		d.ended = s.endings[0].Ending
	}
	d.retirement, d.retire = s.Retirement()
	d.released = s.leaving != staying && s.Released()
	if s.leaving == staying && s.stopping && s.HandedOver() {
		s.Stopped()
		d.released = true
	}
	d.removed = s.SeemsRemoved()
	d.waiting = s.Waiting()
	d.own = s.OwnProblems()
	if s.term != nil && s.term.roster != nil {
		d.fleet = s.term.roster.Problems
	}
	d.rival = s.reportedRival()
	return d
}

// Run runs the replica until ctx ends, or until it has retired.
func (p *Pilot) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer p.links.closeIdle(0)
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks.Go(func() { p.lookUp(ctx) })
	for ctx.Err() == nil {
		d, err := p.round(ctx)
		if err != nil {
			return
		}
		if d.retire {
			p.retire(ctx, d.retirement)
			return
		}
		for _, address := range d.calls {
			tasks.Go(func() { _ = p.call(ctx, address) })
		}
		if d.removed && p.now()-p.checkedAt > p.options.Interval {
			p.checkedAt = p.now()
			tasks.Go(func() { p.node.CheckRemoved(ctx) })
		}
		if d.released {
			p.release()
		}
		p.links.closeIdle((freshFor + 1) * p.options.Interval)
		wait.For(ctx, p.wakeRun, d.pause)
	}
}

// round decides, and saves what must be durable before any call. After an error the node has
// stopped.
func (p *Pilot) round(ctx context.Context) (d decisions, err error) {
	facts := p.node.Facts()
	p.with(func(s *State) {
		s.Update(facts)
		d = decide(s, p.options.random)
		if s.NeedsLookups() {
			wait.Wake(p.wakeLook)
		}
	})
	p.log(&d)
	return d, p.save(ctx, &d)
}

// Wake makes the Pilot read the node's facts again.
func (p *Pilot) Wake() { wait.Wake(p.wakeRun) }

func (p *Pilot) log(d *decisions) {
	if d.waiting != p.waiting && d.waiting != "" {
		p.options.Logger.Info("no leader", "status", d.waiting)
	}
	p.waiting = d.waiting
	for _, problem := range newProblems(p.problems, d.own) {
		p.options.Alarm(problem)
	}
	for _, problem := range newProblems(p.problems, d.fleet) {
		p.options.Logger.Warn(problem)
	}
	p.problems = slices.Concat(d.own, d.fleet)
	if d.rival != nil && d.rival.Cluster != p.alarmed {
		p.alarmed = d.rival.Cluster
		p.options.Alarm("this fleet has two clusters, which might have granted the same locks: one of them ends, "+
			"and its holders lose their locks. Check that discovery lists every running replica",
			"cluster", d.cluster.String(), "other_cluster", d.rival.Cluster.String(), "other_leader", d.rival.Address)
	}
}

// retire restarts a node that has given up its data directory. If the cluster has ended, it first
// tells the other replicas, which would otherwise wait for that cluster forever.
func (p *Pilot) retire(ctx context.Context, r member.Retirement) {
	if r.Lost {
		p.options.Alarm("the cluster has lost quorum and is being replaced: its holders have lost their locks",
			"cluster", r.Cluster.String())
	} else if r.Orphaned {
		p.options.Alarm("this node gives up its cluster, whose stored values and jobs no other cluster has: "+
			"its log is kept under retired in the data directory", "cluster", r.Cluster.String())
	}
	if r.Ended {
		var audience []string
		p.with(func(s *State) { audience = s.Audience() })
		p.announce(ctx, audience, freshFor*p.options.Interval)
	}
	var leaving bool
	p.with(func(s *State) { leaving = s.isExiting() })
	if leaving {
		p.release()
		return
	}
	p.node.Restart()
}

// Suspended reports whether this replica, if it leads, must neither grant nor renew now. It is
// cheap enough to call for every command.
func (p *Pilot) Suspended() bool {
	last, now := p.suspension.Load(), p.options.clock()
	//fault:thawed-voter-grants false
	if last.IfPaused && p.wasPaused(last.at, now) {
		return true
	}
	//fault:thawed-leader-renews false
	if p.wasOut(last.at, now) {
		return true
	}
	return p.ending.Load() || last.Covers(p.now())
}
