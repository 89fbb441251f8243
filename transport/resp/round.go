package resp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// A round runs commands on the same keys, or of one pipeline, in order. Each sees the uncommitted
// changes of its predecessors. One state machine command then carries all their writes, and takes
// effect only if every key is still as the round read it. No member replies before that, and on a
// conflict all of them rerun.
//
// A reply is therefore never older than its command: a member joins either before the round reads a
// key or before the writes are sent.
type round struct {
	identity string   // the first member's
	latest   bool     // reads are linearizable
	ran      []*entry // the commands that it has run, including the later ones of groups
	keys     []*roundKey
	byName   map[string]*roundKey // index of keys, if there are many

	firstKey  roundKey // preallocated for a single key
	keyRoom   [1]*roundKey
	ranRoom   [1]*entry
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
	moved       bool          // a command has read a state other than the one read last by then
	sawVolatile bool          // a command has read a name on which no change should depend
}

// A roundKey is a key with the members' changes so far applied.
type roundKey struct {
	seenKey
	at        api.Index // of the state in which it was read
	write     int       // 1-based index of its first write in round.writes, or 0
	changed   *entry    // the last member that changed it
	fresh     int       // 1-based index of the last write that gives it a new token, or 0
	changedBy int       // its 1-based index in round.ran
	ends      bool      // a member has set its expiry
	// awaited is set if native lockd clients wait for the lock. Deleting the key grants it to them,
	// so its state after a change is unknown.
	awaited bool
}

// An origin records where a write came from.
type origin struct {
	entry   *entry
	fresh   bool       // the write gives the key a new token
	created bool       // the key did not exist before
	token   *api.Token // if not nil, it receives the new token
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
	r.ran, r.keys, r.origins = r.ranRoom[:0], r.keyRoom[:0], r.firstFrom[:0]
	return r
}

// runRound runs and settles as many members as it can. It returns all, with those that have joined.
func (s *server) runRound(r *round, members []*entry) []*entry {
	first := members[0]
	members = s.queue.join(members)
	for n := 0; n < len(members) && r.runGroup(members[n].group); n++ {
		if n+1 == len(members) && r.changes { // in a read-only round, new members would see stale reads
			members = s.queue.join(members)
			if len(members) > n+1 {
				r.synced = false
			}
		}
	}
	if len(r.ran) > 0 {
		s.settle(r, r.ran)
	} else { // it is slow, or yields to blocked pops, and must not hold up its key queues
		first.finished, first.again, first.apart = true, true, true
	}
	return members
}

// admits reports whether m can run in the same round as the first command, which has to wait for
// it.
func (r *round) admits(m *entry) bool {
	if len(r.ran) == 0 {
		return true
	}
	hasRoom := r.size <= roundSizeMax && max(len(r.writes), len(r.ran)) <= api.WritesMax/2
	return hasRoom && r.took < roundTime && !r.ran[0].alone && !m.alone
}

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
	a := &attempt{call: m.call, round: r, queued: len(m.first.keys) > 0, alone: workMax == 0}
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
	m.yieldsOn = ""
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
	a.changes = a.tx.Changes()
	if err == nil {
		err = data.CheckSizes(a.changes)
	}
	// No write can require that a name is still blocked, or that a command would still fail. Such a
	// reply must be read after the group's earlier changes are committed. Nor should changes depend
	// on another protocol's lock under contention, since it might change hands in every entry.
	volatile := slices.ContainsFunc(a.keys, func(k seenKey) bool { return k.blocked || k.Foreign && m.isContended() })
	//fault:group-reads-before-its-writes false
	if m.first != m && (r.changes && (volatile || err != nil) || r.sawVolatile && a.hasEffect()) {
		return false
	}
	unwanted := err == nil && m.conn.isBroken() && a.mightUndoRetry(m.attempt, m.tries > 0)
	//fault:withdrawal-reaches-back false
	if m.first != m && unwanted { // the group's earlier commands must still execute
		return false
	}
	r.sawVolatile = r.sawVolatile || volatile
	//fault:group-reads-go-back skip
	r.moved = r.moved || a.oldest != 0 && a.oldest != r.at
	m.attempt = a
	m.didRead = a.tx.DidRead
	switch {
	case err != nil:
		r.needsLatest = r.needsLatest || errors.As(err, new(data.Error))
		m.failWith(err)
	case m.undo != nil && m.conn.isBroken(): // do not pop an item for a disconnected client
		m.quiet = true
	case !m.readOnly && m.isWithdrawn(unwanted):
		m.failure = errWithdrawn
		m.quiet = true
	case !a.mayWrite():
		r.needsLatest = true
	//fault:overdue-command-ends-next-hold false
	case a.changesNewerKey():
		m.failWith(errOverdue)
	default:
		m.result, m.ok = reply, true
		a.keepOwedLists()
		// A release that finds no lock on a stale copy would fail its group's commit, and then be
		// withdrawn if its client has left.
		r.needsLatest = r.needsLatest || len(m.first.group) > 1 && !m.readOnly && !a.hasEffect()
		r.add(m)
	}
	return true
}

// errPanicked closes the connection whose command panicked.
var errPanicked = fmt.Errorf("%w: internal error", backend.ErrClosed)

// contained runs a member's command and contains a panic, since the goroutine might belong to
// another connection.
func (a *attempt) contained(do step) (reply any, err error) {
	defer a.conn.server.service.Panics.Contain(protocolName, func() { err = errPanicked })
	return do(a)
}
