package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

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
