package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// Apply applies one log entry and returns its outcomes: a response to each command (but see
// GracePeriodEnd and OpWindDown), and events. The result depends only on the state and the
// arguments.
//
// Apply first renews every session that has a command in the entry and every lease that a command
// renews, then expires what is due, and then runs the commands. Renewal comes first for this case:
// the leader's disk stalls for six seconds, and the renewals of ten thousand sessions with a
// five-second TTL pile up. The next entry is stamped six seconds later and contains them all.
// Expiring first would end each session in the very entry that renews it.
//
// Every client waits while an entry is applied, so commands run, in order, only until the entry's
// step budget is spent (see stepLimits). The rest have no effect and no outcome: see Ran.
//
// Indexes must increase. The outcomes are valid until the next Apply.
func (s *State) Apply(at api.Index, term api.Term, e *Entry) []api.Outcome {
	if at <= s.applied {
		panic("fsm: an entry was applied out of order")
	}
	s.out = s.out[:0]
	s.changes = s.changes[:0]
	s.timings.reset()
	s.unserved = s.unserved[:0]
	s.refusals = s.refusals[:0]
	s.applied = at
	s.term = term
	s.space.Reset()
	s.quotas.Trim(s.terms.evict)
	s.awaited = false
	s.visitsLeft = deadlockVisitsMax
	s.unchecked = 0
	s.steps = 0
	s.searched = searched{by: s.searched.by}
	clear(s.searched.by)
	clear(s.seqIndexes)
	s.followClock(e)
	//fault:floor-only-at-takeover skip
	s.followFloor(e)
	s.endGracePeriod()
	for i := range e.Commands {
		s.command = i + 1
		s.renewSender(&e.Commands[i])
		s.renewLeases(&e.Commands[i])
	}
	s.command = 0
	s.sweep()
	s.continueBacklog()
	s.runAll(e.Commands)
	//fault:late-cycle-ignored false
	if (s.audited.Len() > 0 || s.audit.periodEnd > 0) && !s.winding.begun {
		s.auditWaiters()
	}
	s.allow(s.consequences())
	s.correctTimers()
	s.hashOutcomes()
	return s.out
}

// followClock advances machine time to the entry's, if it was committed in the term in which it was
// stamped (T3).
func (s *State) followClock(e *Entry) {
	//fault:time-goes-back true
	//fault:old-term-advances-time e.Term == s.term -> true
	if e.Term == s.term && e.Now > s.now {
		s.now = e.Now
	}
	if len(e.Commands) != 1 || e.Commands[0].Op != api.OpTakeover {
		s.lastStamped = s.applied
	}
}

// LastStamped returns the index of the last entry that is not just a takeover, and so might have
// given a client a machine time. A snapshot counts as such an entry, so replicas can differ.
func (s *State) LastStamped() api.Index { return s.lastStamped }

// runAll runs commands until the entry's budget is spent. It always runs the first.
func (s *State) runAll(all []api.Command) {
	enough := max(s.budget.entry, s.steps+s.budget.commands)
	s.costs = s.costs[:0]
	for i := range all {
		if i > 0 && s.steps >= enough {
			return
		}
		s.costs = append(s.costs, 0)
		//fault:command-runs-during-wait false
		if s.recovery.graceEnd > s.now && !all[i].Op.AllowedInGracePeriod() {
			continue // a lost cluster's clients might still hold their locks (W3)
		}
		s.command = i + 1
		s.allow(s.consequences())
		s.allowSearch(&all[i])
		before, steps := len(s.out), s.steps
		s.run(&all[i], i)
		s.countSearch()
		s.handOver()
		s.steps += s.space.Steps()
		s.countOutcomes(before)
		s.costs[i] = s.steps - steps
		s.command = 0
	}
}

// Running returns the position in its entry of the command at which Apply has panicked. It returns
// false if no command was running, as during an expiry.
func (s *State) Running() (position int, ok bool) { return s.command - 1, s.command > 0 }

// Ran returns how many of the last entry's commands ran before its budget was spent. The proposer
// puts the rest into another entry, or their senders retry them.
func (s *State) Ran() int { return len(s.costs) }

// Costs returns the steps that each of those commands took. The slice is valid until the next
// Apply.
func (s *State) Costs() []int { return s.costs }

// Validate returns the rejection of a command that is malformed or that this state does not
// support, and otherwise a zero Result. It reads only what never changes in a state that
// shadows an external store, so that backend needs no lock for it.
func (s *State) Validate(c *api.Command) api.Result {
	if s.externalStore && !c.FitsExternalStore() {
		return api.Result{Status: api.StatusLevel}
	}
	return c.Validate(s.level)
}

// run executes the command at pos. Its response precedes its consequences (handoffs, losses).
func (s *State) run(c *api.Command, pos int) {
	slot, key := len(s.out), c.Key()
	s.out = append(s.out, api.Outcome{Kind: api.OutcomeResponse, Key: key, Pos: pos})
	refusal := s.Validate(c)
	if c.Op == api.OpRecover && refusal.Status == 0 && !validRecoveryBody(c.Body, s.level) {
		refusal = api.Result{Status: api.StatusInvalid, Limit: api.LimitKeyspace}
	}
	switch {
	case key.Class == api.ClassSeq && c.Seq.Valid():
		s.sequenced(c, slot, &refusal)
	case refusal.Status != 0:
		s.fill(slot, refusal)
	case s.withholds(c):
		s.out = s.out[:slot]
	default:
		s.fill(slot, s.execute(nil, c, 0))
	}
}

// sequenced runs a command at most once: a retry gets the first response. malformed is the result
// of Validate. It is stored too, so that a retry is also rejected.
func (s *State) sequenced(c *api.Command, slot int, malformed *api.Result) {
	ss, refusal := s.sender(c)
	if refusal != 0 {
		s.fill(slot, api.Result{Status: refusal})
		return
	}
	s.reconnect(ss.id)
	ss = s.own(ss)
	s.acknowledge(ss, c)
	hash := c.Hash()
	// Nearly every command is new, and passing a Result around to learn that is expensive.
	if mayRepeat := c.Seq <= ss.lastSeq || ss.isSettled(c.Seq); mayRepeat && s.repeat(ss, c, slot, hash) {
		return
	}
	if s.withholds(c) { // but not a retry, whose client might have a grant to release
		s.out = s.out[:slot]
		return
	}
	ss.lastSeq = max(ss.lastSeq, c.Seq)
	charged := ss.window.charged()

	response := storedResponse{seq: c.Seq, hash: hash}
	result := &response.result
	if malformed.Status == 0 {
		*result = s.execute(ss, c, hash)
		//fault:use-not-recorded skip
		s.used = s.used || !s.isEmpty()
	} else {
		*result = *malformed
	}
	s.stamp(slot, result)
	if s.session(c.Session) == nil {
		return // the session has ended, and its window with it
	}
	ss = s.own(ss)
	if !ss.isSettled(c.Seq) { // the command might have ended a wait in the same slot
		result.DropCycle() // too large for a slot, so a retry gets only the status
		s.keep(ss, &response)
	}
	if ss.window.charged() > charged {
		// A rejection would need a slot too, so fence the session instead. Its locks stay held
		// until the TTL expires, because the client still relies on them.
		if _, ok := s.quotas.Check(ss.identity, quota.Responses, 0); !ok {
			s.fence(ss)
		}
	}
}

// repeat responds to a command that must not execute, because its seq was used before. It reports
// whether it did.
func (s *State) repeat(ss *session, c *api.Command, slot int, hash uint64) bool {
	earlier, found := s.earlierResponse(ss, c, hash)
	switch {
	case !found:
	case earlier.Status == api.StatusSeqReused:
		s.fill(slot, earlier)
		s.endCopied(ss)
	default:
		s.out[slot].Result = earlier // keeps its original time and log position
	}
	return found
}

// execute runs a command. ss is the sender for ClassSeq commands, and nil otherwise.
func (s *State) execute(ss *session, c *api.Command, hash uint64) api.Result {
	//fault:late-command-executes false
	if c.Expires != 0 && s.now > c.Expires {
		return api.Result{Status: api.StatusLate}
	}
	switch c.Op {
	case api.OpAcquire:
		return s.acquire(ss, c, hash)
	case api.OpRelease:
		return s.release(ss, c)
	case api.OpExtend:
		return s.extend(ss, c)
	case api.OpDetach:
		return s.detach(ss, c)
	case api.OpFinish:
		return s.finish(c)
	case api.OpAbandon:
		s.noteAbandon(c)
		return s.abandon(ss, c.Target)
	case api.OpReclaim:
		return s.reclaim(c)
	case api.OpAttach, api.OpRenew:
		return s.renew(c)
	case api.OpOpen:
		return s.open(c)
	case api.OpClose:
		if c.Job != nil {
			s.jobTable.ReportAtClose(c, ss.secret.Proof())
		}
		s.endSession(ss, api.StatusOK)
		return api.Result{Status: api.StatusOK}
	case api.OpDisconnect:
		return s.disconnect(c)
	case api.OpRead:
		return api.Result{Status: api.StatusOK}
	case api.OpTakeover:
		s.skipHistory(c.Floor)
		//fault:wind-down-outlasts-takeover skip
		s.winding = windDown{}
		return api.Result{Status: api.StatusOK, Term: s.term}
	case api.OpKeyspace:
		return s.runKeyspace(c)
	case api.OpForce:
		return s.force(c)
	case api.OpWrite:
		return s.write(c)
	case api.OpStore:
		return s.store(c)
	case api.OpJob:
		return s.executeJob(c)
	case api.OpKeep:
		return s.keepGrant(ss, c)
	case api.OpRecall:
		return s.ask(c)
	case api.OpRecover:
		return s.recover(c)
	case api.OpSupersede:
		return s.supersede(c)
	case api.OpWindDown:
		return s.windDown()
	case api.OpLevel:
		return s.raise(c)
	}
	// The switch has no default, so that the linter reports a missing op.
	panic("fsm: Validate accepted an op that has no implementation")
}

// fill stamps r with the time and log position, stores it in the outcome at slot, and returns it.
func (s *State) fill(slot int, r api.Result) api.Result {
	s.stamp(slot, &r)
	return r
}

// stamp is fill in place.
func (s *State) stamp(slot int, r *api.Result) {
	r.At = s.now
	r.Index = s.applied
	r.Order = uint32(slot) + 1
	s.out[slot].Result = *r
}

// hashOutcomes adds this entry's outcomes to the chain, the rolling hash of all outcomes. A replica
// with a different hash at the same index has diverged.
func (s *State) hashOutcomes() {
	h := codec.Mix(s.chain, uint64(s.applied))
	h = codec.Mix(h, uint64(s.now))
	for i := range s.out {
		h = s.out[i].Hash(h)
	}
	s.chain = h
	s.recent[uint64(s.applied)%recentChecks] = Check{Index: s.applied, Hash: h}
}

// Chain returns the hash after the last entry, for the proposer to put in the next one.
func (s *State) Chain() Check { return Check{Index: s.applied, Hash: s.chain} }

// ChainAt returns the hash after an earlier entry, or false if that entry is too old.
func (s *State) ChainAt(i api.Index) (uint64, bool) {
	if c := s.recent[uint64(i)%recentChecks]; c.Index == i && i > 0 {
		return c.Hash, true
	}
	return 0, false
}

// Every client waits while an entry is applied, so each entry has a budget of steps. Visiting a
// table element costs one step, and changing one costs changeSteps. A hundred thousand steps take
// about ten milliseconds.
//
// The limits in limits.go bound a command's own work. Once the budget is spent, the following is
// deferred to later entries:
//
//   - Commands that have not run (State.Ran). The state does not keep them; the leader proposes
//     them again.
//   - Expiries, and timer corrections for renewed sessions and leases (State.sweep).
//   - Wakeups (State.backlog). One release can grant a lock to 65,536 readers. They cannot be
//     overtaken meanwhile.
//   - The waits and grants of ended sessions (State.ended). Commands treat such a session as gone
//     immediately. Its locks are released incrementally, and it gets no new ones.
//   - Skipping a disconnected session's waiters, and putting them back (State.presenceUpdates).
//   - The search for cycles among waiters (State.audit), which has a budget per second.
//
// All deferred work is included in snapshots. Steps are counted only where every node takes the
// same ones regardless of its caches, or nodes would diverge.

const (
	// StepsMax is roughly the most steps that an entry takes. Commands stop running at half of it
	// (standardSteps).
	StepsMax = 100_000
	// CommandSteps is the cost of a typical command. An acquire of 64 locks costs 770, and a
	// release with 50 waiting readers costs 1,600.
	CommandSteps = 15
	// changeSteps is the cost of adding, replacing or deleting an element in all of its tables.
	changeSteps = 10
	// outcomeSteps is the cost of hashing, encoding and delivering an outcome. Its body costs one
	// more step per bodyStep bytes.
	outcomeSteps, bodyStep = 2, 256
	// tracesPerStep is how many traces of value holds a step reads. They are adjacent in memory.
	tracesPerStep = 4
)

// stepLimits holds an entry's budgets for deferrable work.
type stepLimits struct {
	// entry is the step count after which no further command starts. The last one can cost as much
	// again.
	entry    int
	commands int // reserved for commands, whatever the entry has already cost
	expiry   int // for expiries: enough for SweepMax waiting sessions
	backlog  int // for sessions' batches, and again for wakeups, so that neither starves the other
	// command is reserved for each command's consequences, and covers a few grants. An expensive
	// command then does not delay the grants that other commands cause.
	command int
	scan    int // not steps: the most grants and events to scan without a seqIndex
	waits   int // not steps: the queue entries per batch of a session that has ended, gone or returned
}

// standardSteps are the limits on every node. Only tests use others.
var standardSteps = stepLimits{
	entry: StepsMax / 2, commands: StepsMax / 5, expiry: StepsMax * 6 / 10, backlog: StepsMax / 5, command: 500,
	waits: 2048, scan: 64,
}

// Steps returns how many steps the last entry took.
func (s *State) Steps() int { return s.steps }

// allow sets the budget for the work that follows.
func (s *State) allow(steps int) { s.pause = s.steps + steps }

// countOutcomes charges for the outcomes starting at index from.
func (s *State) countOutcomes(from int) {
	for i := range s.out[from:] {
		s.steps += outcomeSteps + len(s.out[from+i].Result.Raw().Body)/bodyStep
	}
}

// consequences returns the budget for the next command's consequences.
func (s *State) consequences() int { return max(s.budget.command, s.budget.entry-s.steps) }

// isSpent reports whether remaining work must wait for the next entry.
func (s *State) isSpent() bool { return s.steps >= s.pause }

// A postponed is a wakeup deferred to a later entry. It is immutable.
type postponed struct {
	number uint64 // position in the backlog
	wakeup
}

func postponedLess(a, b *postponed) bool { return a.number < b.number }

// postpone defers wakeups to the next entry.
func (s *State) postpone(all []wakeup) {
	for _, m := range all {
		if s.postponed[m] {
			continue
		}
		next := uint64(1)
		if last, any := s.backlog.Max(); any {
			next = last.number + 1
		}
		m.name, m.owner = strings.Clone(m.name), strings.Clone(m.owner) // they might alias the entry
		s.addPostponed(&postponed{next, m})
	}
}

func (s *State) addPostponed(p *postponed) (twice bool) {
	_, twice = s.backlog.ReplaceOrInsert(p)
	twice = twice || s.postponed[p.wakeup]
	s.postponed[p.wakeup] = true
	return twice
}

// defersWakeups reports whether a later entry might grant a waiter without any command (I2).
func (c *content) defersWakeups() bool { return c.backlog.Len() > 0 || c.presenceUpdates.Len() > 0 }

// continueBacklog continues the work that earlier entries deferred.
func (s *State) continueBacklog() {
	s.allow(s.budget.backlog)
	for s.ended.Len() > 0 && !s.isSpent() {
		first, _ := s.ended.Min()
		s.endPiece(first)
		s.handOver()
		s.steps += s.space.Steps()
	}
	for s.presenceUpdates.Len() > 0 && !s.isSpent() {
		s.continuePresence()
		s.handOver()
		s.steps += s.space.Steps()
	}
	s.allow(s.budget.backlog)
	for s.backlog.Len() > 0 && !s.isSpent() && !s.winding.begun {
		p, _ := s.backlog.DeleteMin()
		delete(s.postponed, p.wakeup)
		s.wakeups = append(s.wakeups, p.wakeup)
		s.handOver()
		s.steps += s.space.Steps()
	}
}

func codePostponed(x *codec.Coder[[]byte], p *postponed) {
	codec.Number(x, &p.number)
	x.Text(&p.name, api.NameSizeMax)
	x.Flag(&p.entered)
	codeHolder(x, &p.session, &p.kind, &p.owner)
}
