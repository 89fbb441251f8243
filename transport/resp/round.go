package resp

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// A round runs commands on the same keys, its members, in order. Each sees the uncommitted changes
// of its predecessors. One state machine command then carries all their writes, and takes effect
// only if every key is still as the round read it. No member replies before that, and on a conflict
// all of them rerun.
//
// A reply is therefore never older than its command: a member joins either before the round reads a
// key or before the writes are sent.
type round struct {
	identity string // the first member's
	latest   bool   // reads are linearizable
	keys     []*roundKey
	byName   map[string]*roundKey // index of keys, if there are many

	firstKey  roundKey // preallocated for a single key
	keyRoom   [1]*roundKey
	firstFrom [2]origin

	progress progress // 0 unless a batch has worked on it
	failure  *failure // of that batch
	wasSent  bool     // that batch was rejected, perhaps because of another member

	commit      commit
	writes      []api.Write
	origins     []origin // one per write
	size        int      // total bytes in writes
	changes     bool
	needsLatest bool          // a reply is valid only if the keys are the latest
	took        time.Duration // CPU time of all members
	synced      bool          // the node has read the latest state since the last member joined
	now         api.Instant   // the machine time of that read
	at          api.Index     // index of the state read last
	moved       bool          // the reads span more than one state
}

// A roundKey is a key with the members' changes so far applied.
type roundKey struct {
	seenKey
	write   int    // 1-based index of its first write in round.writes, or 0
	changed *entry // the last member that changed it
	ends    bool   // a member has set its expiry
	// awaited is set if native lockd clients wait for the lock. Deleting the key grants it to them,
	// so its state after a change is unknown.
	awaited bool
}

// An origin records where a write came from.
type origin struct {
	entry   *entry
	fresh   bool // the write gives the key a new token
	created bool // the key did not exist before
}

// errUnsettled aborts a member that needs its predecessors' outcome. It is not a data.Error, which
// a script could catch.
var errUnsettled = errors.New("result depends on uncommitted commands")

// lead runs rounds until the first member has an outcome, and then hands the remaining members off
// to the next one.
func (s *server) lead(members []*entry) {
	first := members[0]
	defer s.service.Panics.Contain(protocolName, func() { // other entries in these queues must not wait forever
		for _, m := range members {
			m.finished = true
			m.ok = false
			m.quiet = true
		}
		s.dismiss(members)
	})
	for done := false; !done; done = first.finished {
		switch r := &first.round; r.progress {
		case committed:
		case failed:
			r.concludeWrite(members, r.failure.result, r.failure.err)
		case executed:
			s.settle(r, members)
		case started:
			members = s.runRound(r, members)
		default:
			members = s.runRound(first.newRound(), members)
		}
		first.round.progress = 0
		members = s.dismiss(members)
	}
	if len(members) > 0 {
		s.queue.handOff(members)
	}
}

// newRound begins a round that e leads.
func (e *entry) newRound() *round {
	r := &e.round
	*r = round{latest: e.latest, identity: e.identity()}
	r.keys, r.origins = r.keyRoom[:0], r.firstFrom[:0]
	return r
}

// runRound runs and settles as many members as it can. It returns all, with those that have joined.
func (s *server) runRound(r *round, members []*entry) []*entry {
	first := members[0]
	members = s.queue.join(members)
	n := 0 // number of members that r has run
	for n < len(members) && (n == 0 || r.admits(first, members[n])) && r.run(members[n]) {
		n++
		if n == len(members) && r.changes { // in a read-only round, new members would see stale reads
			members = s.queue.join(members)
			if len(members) > n {
				r.synced = false
			}
		}
	}
	if n > 0 {
		s.settle(r, members[:n])
	} else {
		first.stepAside()
	}
	return members
}

// admits reports whether m can run in the same round as the first member, which has to wait for it.
func (r *round) admits(first, m *entry) bool { return !first.alone && !m.alone && r.took < roundTime }

// dismiss dequeues the finished members and returns the rest.
func (s *server) dismiss(members []*entry) (rest []*entry) {
	for i, m := range members {
		switch {
		case !m.finished:
			rest = append(rest, m)
			continue
		case len(m.keys) > 0:
			s.queue.leave(m)
		}
		if i > 0 {
			m.turn <- turn{}
		}
	}
	return rest
}

// run runs a member's command. It returns false if the member must wait for the next round.
func (r *round) run(m *entry) bool {
	if r.size > roundSizeMax || len(r.writes) > api.WritesMax/2 || m.conn.behind(m.call) != nil {
		return false
	}
	a, reply, err := r.attempt(m, workMax)
	if errors.Is(err, data.ErrCostly) && !a.queued {
		if m.conn.server.costly.Enter(m.ctx, m.identity()) == nil {
			if a, reply, err = r.attempt(m, 0); a.alone {
				m.conn.server.costly.Leave()
			}
		}
	}
	r.took += a.took()
	return r.conclude(m, a, reply, err)
}

func (r *round) newAttempt(m *entry, workMax int) *attempt {
	a := &attempt{call: m.call, round: r, queued: len(m.keys) > 0, alone: workMax == 0}
	a.tx.WorkMax = workMax
	a.tx.Prefix = m.prefix()
	return a
}

func (r *round) attempt(m *entry, workMax int) (a *attempt, reply any, err error) {
	if r.progress == started {
		a, r.progress = m.attempt, 0
	} else {
		a = r.newAttempt(m, workMax)
	}
	reply, err = a.execute(m)
	return a, reply, err
}

// execute runs a member's command, and discards what earlier attempts have left in the member.
func (a *attempt) execute(m *entry) (reply any, err error) {
	m.bytes = nil
	m.failure, m.failedScript = "", ""
	m.quiet = false
	m.outcome = outcome{}
	m.validAt = 0
	if m.slot.reserved > 0 {
		_ = m.conn.reserve(m.slot, 0)
	}
	a.tx.Read = a.read
	a.tx.List = a.list
	a.tx.Clock = time.Now
	a.tx.Receivers = a.conn.server.receivers
	a.tx.Prefix = m.prefix()
	reply, err = a.contained(m.do)
	if err == nil && !m.who.MayDo(actionReplace, "") { // mayWrite searches the scripts for the keys' values
		err = a.tx.Spend(len(a.keys) * sizeOf(a.sources) / 8)
	}
	return reply, err
}

// conclude records a member's reply and writes. It returns false if the member must wait for the
// next round.
func (r *round) conclude(m *entry, a *attempt, reply any, err error) bool {
	if errors.Is(err, errUnsettled) || errors.Is(err, script.ErrQueued) || a.queued && errors.Is(err, data.ErrCostly) {
		return false
	}
	m.attempt = a
	m.didRead = a.tx.DidRead
	a.changes = a.tx.Changes()
	if err == nil {
		err = data.CheckSizes(a.changes)
	}
	switch {
	case err != nil:
		r.needsLatest = r.needsLatest || errors.As(err, new(data.Error))
		m.failWith(err)
	case m.undo != nil && m.conn.isBroken(): // do not pop an item for a disconnected client
		m.quiet = true
	case !m.readOnly && m.isWithdrawn(m.tries > 0 && !m.onlyAdds()):
		m.quiet = true
	case !a.mayWrite():
		r.needsLatest = true
	//fault:overdue-command-ends-next-hold false
	case a.changesNewerKey():
		m.failWith(errOverdue)
	default:
		m.result, m.ok = reply, true
		r.add(m)
	}
	return true
}

// stepAside reruns a slow script outside its key queues. Later commands of its connection
// reenter the queues after it.
func (e *entry) stepAside() {
	e.finished, e.again = true, true
	e.apart = e.conn.stepAside(e.call)
}

// errPanicked closes the connection whose command panicked.
var errPanicked = fmt.Errorf("%w: internal error", backend.ErrClosed)

// contained runs a member's command and contains a panic, since the goroutine might belong to
// another connection.
func (a *attempt) contained(do step) (reply any, err error) {
	defer a.conn.server.service.Panics.Contain(protocolName, func() { err = errPanicked })
	return do(a)
}
