package fsm

import (
	"fmt"
	"math"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A feature is a set of things that a random history can contain. Sessions that acquire, release,
// extend and abandon locks are in all of them.
//
// Each history turns only some features on (swarm testing). With all of them, it would rarely stay
// with two or three for long enough to reach their corners. A new feature goes last, and must
// not roll the dice while it is off, or it would change the histories of TestGoldenHistories.
type feature uint32

const (
	withRetries  feature = 1 << iota // commands are duplicated and reordered
	withMistakes                     // wrong secrets, proofs and marks, reused seqs, and malformed commands
	withCrowds                       // many acquires wait forever, for a contended name and another
	withSemaphores
	withBehalves
	withAnyOf
	withMinHolds
	withConversions
	withValueHolds
	withValues
	withForces
	withDisconnects
	withFloors

	withDetection
	withRecalls
	withJobs
	withManualHolds
	withEtcdKeys    // any request
	withEtcdClients // see etcdClient
	withNodes       // what only nodes and operators send: see nodeCommand, and fields such as Own
	withRecoveries  // the cluster is lost, and replaced from a backup
	withTinyQuotas
	withTinyBudgets // most work is deferred, and there is little room for the history of jobs
	withWindDowns   // each lasts until the next takeover, so they need withNodes
	withReclaims
	withTraces
	withTickets
	withStages // and all else that tickets can do from api.LevelParks
	featuresEnd

	allFeatures      = featuresEnd - 1
	modeledFeatures  = withDetection - 1 // those that the reference model knows
	externalFeatures = withAnyOf - 1     // those of NewForExternalStore
)

// moves are the commands that a sender chooses from, with the features that they need.
var moves = []struct {
	needs  feature
	weight int
	build  func(*generator, *sender) api.Command
}{
	{0, 30, (*generator).acquire},
	{0, 14, (*generator).release},
	{0, 3, (*generator).extend},
	{0, 5, (*generator).abandon},
	{0, 5, (*generator).renew},
	{0, 3, (*generator).attach},
	{0, 1, (*generator).close},
	{withCrowds, 15, (*generator).join},
	{withConversions, 12, (*generator).convert},
	{withValueHolds, 12, (*generator).write},
	{withValues, 8, (*generator).store},
	{withForces, 3, (*generator).force},
	{withRecalls, 5, (*generator).keep},
	{withRecalls, 2, (*generator).recall},
	{withJobs, 8, (*generator).changeJob},
	{withJobs, 1, (*generator).close},
	{withManualHolds, 8, (*generator).holdManually},
	{withManualHolds, 5, (*generator).writeManualHold},
	{withEtcdKeys, 14, (*generator).keyspace},
	{withNodes, 4, (*generator).nodeCommand},
	{withTickets, 10, (*generator).detach},
	{withTickets, 12, (*generator).resume},
	{withTickets, 5, (*generator).free},
	{withStages, 12, (*generator).handOff},
	{withStages, 14, (*generator).resumeStage},
	{withStages, 4, (*generator).finish},
	{withStages, 3, (*generator).free},
	{withStages | withBehalves, 3, (*generator).releaseOnBehalf},
}

// dice return a number from 0 to n-1. If rapid rolls them, a failure shrinks towards 0.
type dice func(n int) int

func (d dice) intN(n int) int { return d(n) }

func (d dice) oneIn(n int) bool { return d(n) == n-1 }

func anyOf[T any](d interface{ intN(int) int }, all ...T) T { return all[d.intN(len(all))] }

// A generator makes up the entries of a random history. It reads the state, so that most commands
// refer to something that exists.
type generator struct {
	dice
	s           *State
	on, favored feature
	batch       int // the most commands of senders in one entry
	calm        int // time passes in one of this many entries: with less of it, queues grow longer
	senders     []*sender
	node        sender // a node's own session, which makes no mistakes
	etcd        etcdClients
	queue       []api.Command // for the next entry
	recovery    []api.Command // not sent yet
	term        api.Term
	clock       api.Instant
	epoch       api.WallTime // the wall clock at machine time 0
	nonces      uint64
}

// newGenerator turns on the required features, which it favors, and some of the optional ones:
// fewer if any are required.
func newGenerator(d dice, s *State, required, optional feature) *generator {
	g := &generator{dice: d, s: s, on: required, favored: required, term: 1, epoch: api.WallTime(1000 * api.Hour)}
	eighths := anyOf(g, 3, 5, 6, 7, 8, 8)
	if required != 0 {
		eighths /= 2
	}
	for f := feature(1); f < featuresEnd; f *= 2 {
		// Tiny quotas reject much of what other features need.
		if optional&f != 0 && g.intN(8) >= 8-eighths && (f != withTinyQuotas || g.oneIn(2)) {
			g.on |= f
			if g.oneIn(8) {
				g.favored |= f
			}
		}
	}
	g.batch, g.calm = anyOf(g, 2, 4, 6, 6), anyOf(g, 1, 1, 4)
	for i := range 1 + max(g.intN(6), g.intN(6)) {
		g.senders = append(g.senders, &sender{secret: api.Secret{byte(i + 1)}})
	}
	g.etcd.start(g)
	return g
}

// has reports whether any of the features is on.
func (g *generator) has(f feature) bool { return g.on&f != 0 }

// uses is true once in n times if a feature is on, and more often if it is favored.
func (g *generator) uses(f feature, n int) bool {
	if g.favored&f != 0 {
		n = max(2, n/2)
	}
	return g.has(f) && g.oneIn(n)
}

func (g *generator) errs(n int) bool { return g.has(withMistakes) && g.oneIn(n) }

func (g *generator) nonce() api.Nonce {
	g.nonces++
	return api.Nonce{Lo: g.nonces}
}

// identity returns the reserved identity, one that opens sessions, or one of those that never do,
// and so own only a key, a job or a sessionless grant.
func (g *generator) identity() string { return anyOf(g, "", "a", "b", "c", "d", "e", "f", "g") }

func (g *generator) wall() api.WallTime { return g.epoch + api.WallTime(g.clock) }

// entry returns the next entry, for the term that g then has.
func (g *generator) entry() *Entry {
	passed := anyOf(g, 0, 0, 0, 0, 1, 300*api.Millisecond, 300*api.Millisecond, api.Second, 2*api.Second, 4*api.Second)
	g.clock = max(g.clock, g.s.now)
	if g.oneIn(g.calm) {
		g.clock = g.clock.Add(passed)
	}
	if g.oneIn(150 * g.calm) { // past tombstones, rollouts and the patience of yielding waiters
		g.clock = g.clock.Add(anyOf(g, 130*api.Second, 610*api.Second))
	}
	e := &Entry{Term: g.term, Now: g.clock, Check: g.s.Chain()}
	switch g.intN(15) {
	case 14:
		g.term++
		e.Term = g.term
		if g.has(withNodes) {
			g.queue = append(g.queue, api.Command{Op: api.OpTakeover, Nonce: g.nonce(), Floor: g.floor()})
		}
	case 13: // a timestamp of another term, far in the future
		e.Term, e.Now = g.term-1, e.Now.Add(api.Hour)
	case 12:
		e.Now = max(0, e.Now.Add(-3*api.Second))
	}
	if g.oneIn(5) {
		e.Floor = g.floor()
	}
	g.continueRecovery()
	if g.has(withWindDowns) && g.has(withNodes) && g.oneIn(25) {
		g.queue = append(g.queue, api.Command{Op: api.OpWindDown, Nonce: g.nonce()})
	}
	if g.uses(withReclaims, 6) {
		id := anyOf(g, g.senders...).session
		seq, _, _ := g.s.GrantedAfter(id, 0)
		g.queue = append(g.queue, api.Command{Op: api.OpReclaim, Nonce: g.nonce(), For: id, Target: max(seq, 1)})
	}
	g.connections()
	g.etcd.act()
	for range g.intN(g.batch + 1) {
		// Any command reconnects a session, so a disconnected one is mostly quiet.
		if s := anyOf(g, g.senders...); g.s.disconnectionOf(s.session) == nil || g.oneIn(6) {
			g.queue = append(g.queue, g.command(s))
		}
	}
	e.Commands, g.queue = g.queue, nil
	return e
}

// floor returns a floor above or below the counter, or 0.
func (g *generator) floor() api.Token {
	if !g.has(withFloors) {
		return 0
	}
	return g.s.lastToken - 50 + api.Token(g.intN(200))
}

// command returns a new command of a sender, or repeats an earlier one.
func (g *generator) command(s *sender) api.Command {
	if ss := g.s.session(s.session); s.session == 0 || (ss == nil || ss.fenced) && !g.oneIn(5) {
		return g.open(s)
	}
	if len(s.sent) > 0 && g.has(withRetries) && g.oneIn(5) {
		c := anyOf(g, s.sent[max(0, len(s.sent)-anyOf(g, 3, 3, 100)):]...)
		if g.errs(20) {
			g.changeContent(&c)
		}
		return g.received(s, c)
	}
	c := g.move(s)
	if !c.Op.BySession() {
		return c
	}
	c.Session, c.Seen = s.session, s.seen
	if g.oneIn(3) {
		c.Seen = api.EventID(g.intN(int(s.seen) + 2))
	}
	if c.Key().Class == api.ClassSeq {
		g.assignSeq(s, &c)
	}
	if c.Op == api.OpAcquire && !g.s.externalStore {
		c.Salt = uint32(g.intN(3))
	}
	s.sent = append(s.sent, c)
	return g.received(s, c)
}

// move builds one of the commands whose features are on.
func (g *generator) move(s *sender) api.Command {
	var lots []int
	for i, m := range moves {
		if g.favored&m.needs != 0 {
			m.weight *= 2
		}
		if g.on&m.needs == m.needs {
			lots = append(lots, slices.Repeat([]int{i}, m.weight)...)
		}
	}
	return moves[anyOf(g, lots...)].build(g, s)
}

// received sets what the node that receives a command sets, which can differ for a retry.
func (g *generator) received(s *sender, c api.Command) api.Command {
	c.Identity = anyOf(g, s.identity, g.identity())
	if c.Job != nil {
		c.Clock = g.wall()
	}
	return c
}

// changeContent makes another command with the same seq, as a copy of the sender would.
func (g *generator) changeContent(c *api.Command) {
	switch {
	case c.Op == api.OpAcquire && !g.s.externalStore && g.oneIn(2):
		c.Salt++
	case c.Op == api.OpAcquire:
		c.Owner += "x"
	case c.Op == api.OpWrite:
		c.Writes = append(slices.Clone(c.Writes), api.Write{Name: "x", Kind: api.WriteMessage})
	case c.Op == api.OpRelease, c.Op == api.OpExtend, c.Op == api.OpKeep:
		c.Grant++
	case c.Op == api.OpStore:
		c.Body += "x"
	case c.Op == api.OpClose:
		c.Op, c.Orphaned = api.OpRelease, false
	}
}

// A sender is a client with a session. It knows what the outcomes have told it.
type sender struct {
	secret   api.Secret
	identity string
	nonce    api.Nonce // of its open
	session  api.SessionID
	seq      api.Seq // the highest so far
	renewal  api.Seq
	mark     api.Seq
	seen     api.EventID
	observed api.Instant
	skipped  []api.Seq
	grants   []api.GrantID // including those that have ended
	sent     []api.Command
}

// command returns the sender's next command, correctly numbered.
func (s *sender) command(op api.Op) api.Command {
	s.seq++
	return api.Command{Op: op, Session: s.session, Seq: s.seq, Mark: s.seq, Seen: s.seen}
}

// open forgets the sender's session and opens another, or repeats the last open.
func (s *sender) open(nonce api.Nonce, ttl api.Duration) api.Command {
	if nonce != s.nonce {
		*s = sender{secret: s.secret, identity: s.identity, nonce: nonce, mark: 1}
	}
	return api.Command{Op: api.OpOpen, Nonce: nonce, Secret: s.secret, TTL: ttl, Identity: s.identity}
}

func (s *sender) receive(o *api.Outcome) {
	r := &o.Result
	switch {
	case o.Key == api.Key{Class: api.ClassNonce, Seq: api.Seq(s.nonce.Lo)}:
		if r.Session != 0 && r.Session != s.session {
			*s = sender{secret: s.secret, identity: s.identity, nonce: s.nonce, session: r.Session, mark: 1}
		}
	case o.Key.Class != api.ClassNonce && o.Key.Session == s.session:
		s.seen = max(s.seen, o.Event)
		if o.Kind != api.OutcomeResponse || r.Status == api.StatusOK || r.Status == api.StatusQueued {
			s.observed = max(s.observed, r.At)
		}
		if r.Grant != 0 && !slices.Contains(s.grants, r.Grant) {
			s.grants = append(s.grants, r.Grant)
		}
	}
}

// receive delivers an entry's outcomes.
func (g *generator) receive(out []api.Outcome) {
	for i := range out {
		g.node.receive(&out[i])
		for _, s := range g.senders {
			s.receive(&out[i])
		}
	}
}

func (g *generator) open(s *sender) api.Command {
	nonce := s.nonce
	if nonce.Lo == 0 || s.session != 0 && !g.uses(withRetries, 3) {
		nonce, s.identity = g.nonce(), anyOf(g, "", "a", "b", "c")
	}
	c := s.open(nonce, anyOf(g, api.Hour, 20*api.Second, 20*api.Second, 20*api.Second, 3*api.Second, api.Second))
	c.Label = fmt.Sprint("client ", s.secret[0])
	if s.session != 0 {
		c.Secret = g.secretOf(s)
	}
	return c
}

func (g *generator) secretOf(s *sender) api.Secret {
	secret := s.secret
	if g.errs(8) {
		secret[0]++
	}
	return secret
}

// numbersBack is how far numbers go back from the latest ones.
const numbersBack = 2000

// assignSeq gives c a mark and a seq: the next one, or one that was skipped before.
func (g *generator) assignSeq(s *sender, c *api.Command) {
	if n := len(s.skipped); n > 0 && g.oneIn(2) {
		i := g.intN(n)
		c.Seq = s.skipped[i]
		s.skipped = slices.Delete(s.skipped, i, i+1)
	} else {
		for s.seq++; g.has(withRetries) && g.oneIn(5); s.seq++ {
			s.skipped = append(s.skipped, s.seq)
		}
		c.Seq = s.seq
	}
	back := int(min(c.Seq, numbersBack))
	if g.oneIn(4) {
		s.mark = max(s.mark, c.Seq-api.Seq(g.intN(back)))
	}
	c.Mark = min(s.mark, c.Seq)
	if g.errs(20) {
		c.Mark = c.Seq + 1 - api.Seq(g.intN(back+2))
	}
	if g.errs(300) {
		c.Seq = anyOf(g, api.SeqMax, api.SeqMax-1, api.SeqMax+1, 0, math.MaxUint64)
		c.Mark = anyOf(g, c.Seq, 0, c.Seq-1, c.Seq+1)
	}
	if g.has(withRetries) && g.oneIn(10) { // the window's slots are used again
		s.seq += api.WindowSize - min(s.seq, api.Seq(g.intN(8)))
	}
	if c.Op == api.OpAbandon && c.Target == 0 { // a recent seq, used or skipped
		c.Target = c.Seq - min(c.Seq-1, 1+api.Seq(g.intN(6)))
		if c.Target > api.WindowSize && g.oneIn(3) {
			c.Target -= api.WindowSize
		}
	}
}

func (g *generator) renew(s *sender) api.Command {
	s.renewal++
	return api.Command{Op: api.OpRenew, Seq: s.renewal}
}

func (g *generator) attach(s *sender) api.Command {
	c := api.Command{Op: api.OpAttach, Session: s.session, Secret: g.secretOf(s), Identity: s.identity}
	c.Nonce = api.Nonce{Hi: 9, Lo: 1 + uint64(g.intN(3))}
	if !g.s.externalStore {
		c.Observed = s.observed
	}
	if g.has(withNodes) && g.errs(20) { // as if the cluster had been rolled back
		c.Observed = g.clock.Add(api.Hour)
	}
	return c
}

func (g *generator) close(s *sender) api.Command {
	c := api.Command{Op: api.OpClose, Orphaned: g.uses(withNodes, 3)}
	if g.has(withJobs) && !g.oneIn(4) {
		c.Job = g.endOfRun(s)
	}
	return c
}

// connections adds attaches and disconnects: mostly of a waiting session's last attach, and
// sometimes of an earlier one.
func (g *generator) connections() {
	for _, s := range g.senders {
		switch ss := g.s.session(s.session); {
		case !g.has(withDisconnects) || s.session == 0 || ss == nil:
		case ss.attachment == 0 && g.s.disconnectionOf(ss.id) == nil, g.oneIn(15):
			g.queue = append(g.queue, g.attach(s))
		case ss.waiting > 0 && g.uses(withDisconnects, 4), g.oneIn(15):
			c := api.Command{Op: api.OpDisconnect, Nonce: g.nonce(), For: ss.id, Proof: ss.attachment}
			if c.Proof == 0 || g.oneIn(5) {
				c.Proof = 1 + uint64(g.intN(3))
			}
			g.queue = append(g.queue, c)
		}
	}
}
