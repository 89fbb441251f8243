package fsm

import "github.com/lockd-io/lockd/fsm/quota"

// Apply runs one entry of the log and returns its outcomes: an answer to each command (but see
// Quiet), and events. It only depends on the state and its arguments: two equal states stay equal.
//
// An entry first renews every session that has a command in it, and every lease that one of them
// renews, then expires what is due, then runs the commands. (The reason for renewing first: a
// leader's disk stalls for six seconds, and the renewals of ten thousand sessions with a TTL of
// five seconds queue up behind it. The next entry is stamped six seconds later and has them all. If
// it expired sessions first, each of them would end in the entry that renews it.)
//
// All clients wait for an entry. So the commands run, in order, until the entry has cost enough
// (see steps.go). The others have no effect and no outcome: see Ran.
//
// Indexes must increase. The outcomes are valid until the next Apply.
func (s *State) Apply(at Index, term Term, e *Entry) []Outcome {
	if at <= s.applied {
		panic("fsm: an entry was applied out of order")
	}
	s.out, s.changes, s.applied, s.term = s.out[:0], s.changes[:0], at, term
	s.space.Reset()
	s.awaited, s.foresight, s.unchecked, s.steps = false, foresightMax, 0, 0
	s.searched = searched{by: s.searched.by}
	clear(s.searched.by)
	clear(s.sought)
	//fault:time-goes-back true
	if e.Term == term && e.Now > s.now {
		s.now = e.Now
	}
	s.endQuiet()
	for i := range e.Commands {
		s.renewSender(&e.Commands[i])
		s.renewLeases(&e.Commands[i])
	}
	s.pos = -1
	s.sweep()
	s.continueBacklog()
	s.runAll(e.Commands)
	s.allow(s.consequences())
	s.correctTimers()
	s.hashOutcomes()
	return s.out
}

// runAll runs commands until the entry has cost enough, at least the first one.
func (s *State) runAll(all []Command) {
	enough := max(s.may.entry, s.steps+s.may.commands)
	s.costs = s.costs[:0]
	for i := range all {
		if i > 0 && s.steps >= enough {
			return
		}
		s.costs = append(s.costs, 0)
		if s.recovery.quiet > s.now && !all[i].Op.AllowedInGracePeriod() {
			continue
		}
		s.pos = i
		s.allow(s.consequences())
		s.allowSearch(&all[i])
		before, steps := len(s.out), s.steps
		s.run(&all[i])
		s.countSearch()
		s.handOver()
		s.steps += s.space.Steps()
		s.countOutcomes(before)
		s.costs[i] = s.steps - steps
	}
}

// Ran returns how many commands of the last entry were run. More would have cost too much: the node that proposed
// the entry puts the rest into another one, or the senders retry them.
func (s *State) Ran() int { return len(s.costs) }

// Costs returns how many steps each of these commands took. It is valid until the next Apply.
func (s *State) Costs() []int { return s.costs }

// run answers one command. The answer comes before its consequences (hand-overs, losses).
func (s *State) run(c *Command) {
	slot, key := len(s.out), c.Key()
	s.out = append(s.out, Outcome{Kind: OutcomeResponse, Key: key, Pos: s.pos})
	refusal := c.Validate(s.level)
	switch {
	case key.Class == ClassSeq && c.Seq.isValid():
		s.sequenced(c, slot, refusal)
	case refusal.Status != 0:
		s.fill(slot, refusal)
	default:
		s.fill(slot, s.execute(nil, c, 0))
	}
}

// sequenced runs a command at most once: a repeat gets the first answer. malformed is the
// result of Validate, which is stored as well, so that a repeat is refused, too.
func (s *State) sequenced(c *Command, slot int, malformed Result) {
	ss, refusal := s.sender(c)
	if refusal.Status != 0 {
		s.fill(slot, refusal)
		return
	}
	ss = s.own(ss)
	s.acknowledge(ss, c)
	hash := c.hash()
	if repeat, found := s.earlierAnswer(ss, c, hash); found {
		switch repeat.Status {
		case StatusSeqReused:
			s.fill(slot, repeat)
			s.endSession(ss, repeat.Status)
		default:
			s.out[slot].Result = repeat // of an earlier entry, with its time and place
		}
		return
	}
	ss.lastSeq = max(ss.lastSeq, c.Seq)
	charged := ss.window.charged()

	result := malformed
	if result.Status == 0 {
		result = s.execute(ss, c, hash)
	}
	result = s.fill(slot, result)
	if s.session(c.Session) == nil {
		return // it has ended, and its window with it
	}
	if ss = s.own(ss); !ss.isSettled(c.Seq) { // it may have ended a wait that has the same slot
		if result.Status == StatusDeadlock {
			result.Body = "" // up to 16 KB in each of WindowSize slots; a retry gets the status without the cycle
		}
		s.keep(ss, answer{seq: c.Seq, hash: hash, result: result})
	}
	if ss.window.charged() > charged && ss.incarnation < IncarnationMax {
		// A refusal would need a place, too. The session's locks stay until its TTL has passed, because its client
		// still relies on them.
		if _, ok := s.quotas.Check(ss.identity, quota.Responses, 0); !ok {
			ss.resumes = nil
			s.fence(ss)
		}
	}
}

// execute runs a command. ss is its sender, if it is numbered by its session's seq.
func (s *State) execute(ss *session, c *Command, hash uint64) Result {
	//fault:late-command-executes false
	if c.Expires != 0 && s.now > c.Expires {
		return Result{Status: StatusLate}
	}
	switch c.Op {
	case OpAcquire:
		return s.acquire(ss, c, hash)
	case OpRelease:
		return s.release(ss, c)
	case OpExtend:
		return s.extend(ss, c)
	case OpAbandon:
		return s.abandon(ss, c.Target)
	case OpAttach, OpRenew:
		return s.renew(c)
	case OpOpen:
		return s.open(c)
	case OpResume:
		return s.resume(c)
	case OpClose:
		s.endSession(ss, StatusOK)
		return Result{Status: StatusOK}
	case OpRead:
		return Result{Status: StatusOK}
	case OpTakeover:
		return Result{Status: StatusOK, Term: s.term}
	case OpKeyspace:
		return s.runKeyspace(c)
	case OpForce:
		return s.force(c)
	case OpWrite:
		return s.write(c)
	case OpStore:
		return s.store(c)
	case OpGuard:
		return s.setGuarded(c)
	case OpConfirm:
		return s.confirm(c)
	case OpRecover:
		return s.recover(c)
	default: // OpLevel: Validate refuses unknown ones
		return s.raise(c)
	}
}

// fill sets the result of the outcome at slot, and returns it with time and place.
func (s *State) fill(slot int, r Result) Result {
	r.At, r.Index, r.Order = s.now, s.applied, uint32(slot)+1
	s.out[slot].Result = r
	return r
}
