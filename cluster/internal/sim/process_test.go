package sim

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A process is a client with one session. It follows the client protocol: it
// numbers its commands, retries each unchanged until it gets a response, acknowledges events, and
// stops relying on a grant before the state machine can end it.
type process struct {
	sim         *simulation
	id          int
	alive       bool
	clock       *hostClock
	pausedUntil time.Duration // in simulated time; until then it does nothing
	session     api.SessionID // 0 until it is opened
	secret      api.Secret
	nonce       api.Nonce // of its open
	ttl         api.Duration
	closing     bool

	next        api.Seq
	outstanding []*outgoing
	acquires    []*acquire

	seen        api.EventID
	eventsAhead map[api.EventID]bool // received after a gap
	lost        map[api.GrantID]bool // by a loss event
	knownGrants map[api.GrantID]bool // including ended ones
	lastRenewal api.Seq
	renewalSent map[api.Seq]time.Duration // local time of the first sending

	lease lease.Lease
}

// An outgoing command is resent until it gets a response.
type outgoing struct {
	command   api.Command
	firstSent time.Duration     // in local time
	answered  func(*api.Result) // tells the program that the command is for, if any
}

// An acquire is what a process knows of one of its acquires.
type acquire struct {
	command    api.Command
	grant      api.GrantID
	until      api.Instant
	promised   time.Duration // the local deadline of its max hold so far
	abandoned  bool          // then only the response to the abandon counts
	done       bool          // not held, or its local lease has expired
	released   api.GrantID   // released after the abandon
	httpClient *httpClient   // that the acquire is for, if any
	forProcess *process      // that the acquire is for, if for another
}

// startProcess starts a process, which opens a session.
func (sim *simulation) startProcess() *process {
	p := &process{
		sim: sim, id: len(sim.processes), alive: true, clock: sim.clientClock(), nonce: sim.nonce(), next: 1,
		ttl:         api.Duration(pick(sim, 1, 2, 3, 5)) * api.Second,
		eventsAhead: map[api.EventID]bool{}, lost: map[api.GrantID]bool{}, knownGrants: map[api.GrantID]bool{},
		renewalSent: map[api.Seq]time.Duration{},
	}
	sim.processes = append(sim.processes, p)
	p.secret = api.Secret{byte(p.id), 1}
	first := api.Command{Op: api.OpOpen, Nonce: p.nonce, Secret: p.secret, TTL: p.ttl, Label: "p"}
	p.lease = lease.New(time.Duration(p.ttl), lease.Margin(time.Duration(p.ttl)))
	p.outstanding = append(p.outstanding, &outgoing{command: first, firstSent: p.clock.read()})
	if sim.chance(5) {
		p.clock.misrun()
	}
	p.transmit(p.outstanding[0])
	p.scheduleAction()
	p.scheduleRenewal()
	return p
}

func (p *process) active() bool { return p.alive && p.session != 0 }

// transmit sends a command to a random node, and retries it later if there is no response.
func (p *process) transmit(o *outgoing) {
	n, c := p.sim.nodes[p.sim.rng.IntN(len(p.sim.nodes))], o.command
	p.sim.send(func() { n.submit(c, p) })
	p.sim.after(p.sim.between(200*time.Millisecond, 800*time.Millisecond), func() { p.resend(o) })
}

// resend retries a command, unless it has completed.
func (p *process) resend(o *outgoing) {
	if !p.alive {
		return
	}
	for _, other := range p.outstanding {
		if other == o {
			p.transmit(o)
			return
		}
	}
}

// send numbers a command and sends it. Its mark is the first outstanding number.
func (p *process) send(c api.Command) *outgoing {
	c.Session = p.session
	c.Seq = p.next
	c.Seen = p.seen
	c.Mark = p.next
	for _, o := range p.outstanding {
		c.Mark = min(c.Mark, o.command.Seq)
	}
	p.next++
	o := &outgoing{command: c, firstSent: p.clock.read()}
	p.outstanding = append(p.outstanding, o)
	p.sim.logf("p%d s%d#%d %s %v wait %d max %d g%d #%d", p.id, c.Session, c.Seq, c.Op, c.Specs,
		c.Wait, c.MaxHold, c.Grant, c.Target)
	p.transmit(o)
	return o
}

// takeOutstanding removes a command from the outstanding ones. It returns nil if it is not there.
func (p *process) takeOutstanding(seq api.Seq) *outgoing {
	for i, o := range p.outstanding {
		if o.command.Seq == seq {
			p.outstanding = append(p.outstanding[:i:i], p.outstanding[i+1:]...)
			return o
		}
	}
	return nil
}

// scheduleRenewal renews the session about three times per TTL, sometimes with an attach.
func (p *process) scheduleRenewal() {
	if !p.alive {
		return
	}
	if p.active() && p.pausedUntil <= p.sim.now {
		p.releaseExpired()
		p.lastRenewal++
		p.renewalSent[p.lastRenewal] = p.clock.read()
		n := p.sim.nodes[p.sim.rng.IntN(len(p.sim.nodes))]
		c := api.Command{
			Op: api.OpRenew, Session: p.session, Seq: p.lastRenewal, Seen: p.seen,
		}
		if p.sim.chance(8) {
			c.Op = api.OpAttach
			c.Nonce = api.Nonce{Hi: uint64(p.id), Lo: uint64(p.lastRenewal)}
			c.Secret = p.secret
		}
		p.sim.send(func() { n.submit(c, p) })
	}
	third := time.Duration(p.ttl) / 3
	p.sim.after(p.sim.between(third*9/10, third*11/10), p.scheduleRenewal)
}

// receive handles an outcome, after the pause if the process is paused.
func (p *process) receive(o api.Outcome) {
	if !p.alive {
		return
	}
	if p.pausedUntil > p.sim.now {
		p.sim.after(p.pausedUntil-p.sim.now, func() { p.receive(o) })
		return
	}
	p.releaseExpired()
	switch {
	case o.Kind == api.OutcomeEnded:
		if p.active() {
			p.stop(o.Result.Status)
		}
	case o.Event != 0:
		p.receiveEvent(&o)
	case o.Key.Class == api.ClassNonce:
		p.receiveSession(&o)
	case o.Key.Class == api.ClassRenewal:
		if sent, asked := p.renewalSent[o.Key.Seq]; asked && p.accepted(&o.Result) {
			p.lease.Credit(sent, &o.Result)
		}
	default:
		p.receiveResponse(&o)
	}
	p.sim.checkProcess(p)
}

// receiveEvent handles each event once, in any order. The process acknowledges the events before
// the first gap.
func (p *process) receiveEvent(o *api.Outcome) {
	if !p.active() || o.Event <= p.seen || p.eventsAhead[o.Event] {
		return
	}
	for p.eventsAhead[o.Event] = true; p.eventsAhead[p.seen+1]; {
		p.seen++
		delete(p.eventsAhead, p.seen)
	}
	switch o.Kind {
	case api.OutcomeLoss:
		p.loseGrant(o.Result.Grant)
	default:
		p.takeOutstanding(o.Key.Seq)
		p.acquireEnded(o.Key.Seq, &o.Result)
	}
}

func (p *process) loseGrant(g api.GrantID) {
	p.lost[g] = true
	for _, a := range p.acquires {
		if a.grant == g {
			a.done = true
		}
	}
}

// accepted reports whether the session accepted the command. If not, the process stops, and the
// refusal must be right.
func (p *process) accepted(r *api.Result) bool {
	switch r.Status {
	case api.StatusSessionGone:
		if !p.sim.checker.ended[p.session] {
			p.sim.fail("p%d got session_gone for session %d, but it has not ended", p.id, p.session)
		}
	case api.StatusSeqReused, api.StatusBadSecret, api.StatusInvalid, api.StatusLevel, api.StatusLimit:
		p.sim.fail("p%d follows the protocol, but is refused with %v", p.id, r.Status)
	default:
		return true
	}
	p.stop(r.Status)
	return false
}

// stop ends the process. A new one replaces it later.
func (p *process) stop(why api.Status) {
	p.sim.logf("p%d of s%d stops: %v", p.id, p.session, why)
	p.alive = false
	if !p.sim.quiescing && !p.closing {
		p.sim.after(p.sim.between(time.Millisecond, 500*time.Millisecond), func() {
			if !p.sim.quiescing {
				p.sim.startProcess()
			}
		})
	}
}
