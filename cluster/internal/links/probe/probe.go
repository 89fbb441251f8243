// Package probe measures the links between voters and this process's scheduling delay, and
// exchanges the results for package placement. Its messages also carry the voters' wall clocks. On
// request, it also checks whether a link could carry a new Raft stream (check.go).
//
// Each voter dials every other, whichever node leads. Raft's and the forwarding streams would not
// do: they connect only the leader, and queue behind its load.
package probe

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/internal/wait"
)

// freshFor is how long a voter's report counts, and how long its stream may be silent. It covers
// idleTicks, and three retransmissions of one packet.
const freshFor = 5 * time.Second

// Options connect a Prober to its node. No function may block.
type Options struct {
	Self    member.Ref
	Members *member.Table
	Peers   *peers.Peers
	// Complete fills in the fields of this node's report that the Prober does not measure.
	Complete func(*placement.LatencyReport)
	Now      func() time.Duration // monotonic
	// Active reports whether the cluster is committing entries, beyond occasional renewals.
	Active func() bool
	// OnDelay is called at every tick, with the time by which it was late.
	OnDelay func(time.Duration)
	// LeadingTerm returns the term in which this node leads, or 0.
	LeadingTerm func() uint64
	// OnLeader is called after every message and tick, possibly concurrently, with the other voter
	// that has recently claimed to lead in the highest term, or with zeros.
	OnLeader func(who member.Ref, term uint64)
	// MakeWay is called once if the leader of a term has made way for a quorum that does not
	// include this node. It reports whether this node has done the same.
	MakeWay func(term uint64) bool
}

// A Prober is one node's end of the probes. It is safe for concurrent use.
type Prober struct {
	Options

	mu         sync.Mutex // guards the fields below; never held across I/O
	peers      map[member.Ref]*peer
	delays     placement.Delays
	move       placement.Move
	movedAt    time.Duration // when move.Age was right
	respiteEnd time.Duration // see placement.Respite
	stalledEnd time.Duration // likewise, after a stall
	way        Way           // this node's latest
	wayEnd     time.Duration // until when its messages carry that
	joined     uint64        // the term of the last call of MakeWay
}

// A peer is another voter.
type peer struct {
	due  chan struct{} // capacity 1: it is time for a probe
	stop context.CancelFunc

	report     placement.LatencyReport
	link       *placement.Link // nil until this node has measured it
	leads      uint64          // a term, or 0
	freshUntil time.Duration

	checks checks
}

// New returns a Prober, which measures nothing until Run is called.
func New(o Options) *Prober { return &Prober{Options: o, peers: make(map[member.Ref]*peer)} }

// Run probes at multiples of wait.Beat, when the process wakes up anyway, until ctx ends.
func (p *Prober) Run(ctx context.Context) {
	var dialers sync.WaitGroup
	defer dialers.Wait()
	for {
		pause := wait.Tick(wait.Beat)
		due := p.Now() + pause
		if !wait.For(ctx, nil, pause) {
			return
		}
		runtime.Gosched() // a timer's goroutine skips the run queue, in which a message would wait
		late := p.Now() - due
		p.OnDelay(late)
		p.tick(ctx, late, &dialers)
		p.OnLeader(p.leader())
	}
}

// tick records a scheduling delay, follows the membership, and starts the probes.
func (p *Prober) tick(ctx context.Context, late time.Duration, dialers *sync.WaitGroup) {
	var voters []member.Ref
	for _, m := range p.Members.Voters() {
		voters = append(voters, m.Ref)
	}
	if !slices.Contains(voters, p.Self) {
		voters = nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delays.Add(late)
	for who, other := range p.peers {
		if slices.Contains(voters, who) {
			wait.Wake(other.due)
		} else {
			other.stop()
			delete(p.peers, who)
		}
	}
	for _, who := range voters {
		if who == p.Self || p.peers[who] != nil {
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		other := &peer{due: make(chan struct{}, 1), stop: stop}
		p.peers[who] = other
		dialers.Go(func() { p.maintain(ctx, who, other.due) })
	}
}

// Reports returns this node's report, and the other voters' recent ones.
func (p *Prober) Reports() placement.Reports {
	all := placement.Reports{p.Self.ID: p.report()}
	p.mu.Lock()
	defer p.mu.Unlock()
	for who, other := range p.peers {
		if p.Now() < other.freshUntil {
			all[who.ID] = other.report
		}
	}
	return all
}

func (p *Prober) report() placement.LatencyReport {
	r := placement.LatencyReport{Links: make(map[string]placement.Link)}
	p.mu.Lock()
	r.Delay, r.PeakDelay = p.delays.Delay(), p.delays.Peak()
	for who, other := range p.peers {
		if other.link != nil && p.Now() < other.freshUntil {
			r.Links[who.ID] = *other.link
		}
	}
	r.Stalled = p.Now() < p.stalledEnd
	r.Resting = p.Now() < p.respiteEnd || r.Stalled
	p.mu.Unlock()
	p.Complete(&r)
	return r
}

func (p *Prober) leader() (leader member.Ref, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for who, other := range p.peers {
		if other.leads > term && p.Now() < other.freshUntil {
			leader, term = who, other.leads
		}
	}
	return leader, term
}

// LastMove returns the latest move that any voter has reported.
func (p *Prober) LastMove() placement.Move {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.move.After(p.Now() - p.movedAt)
}

// RecordMove records an attempt to transfer this node's leadership. The next probes spread it.
func (p *Prober) RecordMove(why placement.Reason) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.move = p.move.After(p.Now()-p.movedAt).Next(why, p.Self.ID)
	p.movedAt = p.Now()
	if why == placement.Requested {
		p.respiteEnd = p.movedAt + placement.Respite
	}
}

// RecordStall is RecordMove for a leader that makes way after a stall. It probes every voter
// immediately, because they must know of way before they miss the leader.
func (p *Prober) RecordStall(lasted time.Duration, way Way) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.move = p.move.After(p.Now()-p.movedAt).NextStall(p.Self.ID, lasted)
	p.movedAt = p.Now()
	p.stalledEnd = p.movedAt + placement.Respite
	p.way, p.wayEnd = way, p.movedAt+p.Peers.Limit(wayFor)
	for _, other := range p.peers {
		wait.Wake(other.due)
	}
}

// record stores a message. Only its clock and its Way count if this node does not know the
// sender as a voter.
func (p *Prober) record(from member.Ref, m message, link *placement.Link) {
	//fault:clock-reading-not-renewed skip
	p.Peers.NoteClock(from.ID, m.Clock)
	p.join(m.Way)
	p.mu.Lock()
	defer p.mu.Unlock()
	other := p.peers[from]
	if other == nil {
		return
	}
	other.report, other.link = m.LatencyReport, cmp.Or(link, other.link)
	other.leads = m.Leads
	other.freshUntil = p.Now() + freshFor
	if m.Move.Supersedes(p.move) {
		p.move, p.movedAt = m.Move, p.Now()
	}
}
