package resp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// A round runs a batch of commands, its members, in order. Each sees the uncommitted changes of its
// predecessors. One state machine command then carries all their writes, and takes effect only if
// every key is still as the round read it. No member replies before that, and on a conflict all of
// them rerun.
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
	claim   api.Token // of the hold that keeps the key free for the round's only member, or 0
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
	for !first.finished {
		r := &first.round
		*r = round{latest: first.latest, identity: first.identity()}
		r.keys, r.origins = r.keyRoom[:0], r.firstFrom[:0]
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
		members = s.dismiss(members)
	}
	if len(members) > 0 {
		s.queue.handOff(members)
	}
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

func (r *round) attempt(m *entry, workMax int) (a *attempt, reply any, err error) {
	a = &attempt{call: m.call, round: r, queued: len(m.keys) > 0, alone: workMax == 0, mode: asHolder}
	a.tx.WorkMax = workMax
	if reply, err = a.execute(m); a.metGate {
		return a.reconsider(m, reply, err)
	}
	return a, reply, err
}

// execute runs a member's command, and discards what earlier attempts have left in the member.
func (a *attempt) execute(m *entry) (reply any, err error) {
	m.bytes = nil
	m.quiet = false
	m.outcome = outcome{}
	m.validAt = 0
	if m.slot.reserved > 0 {
		_ = m.conn.reserve(m.slot, 0)
	}
	a.tx.Read = a.read
	a.tx.List = a.list
	a.tx.Clock = time.Now
	a.tx.Prefix = m.prefix()
	reply, err = a.contained(m.do)
	if err == nil && m.who.HasPolicy() { // mayWrite searches the scripts for the keys' values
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
	m.cached = a.cachedKeys()
	if m.cached != nil {
		return false
	}
	m.attempt = a
	m.didRead = a.tx.DidRead
	a.changes = a.tx.Changes()
	switch {
	case err != nil:
		r.needsLatest = r.needsLatest || errors.As(err, new(data.Error))
		m.failWith(err)
	case m.undo != nil && m.conn.isBroken(): // do not pop an item for a disconnected client
		m.quiet = true
	case !m.readOnly && m.isWithdrawn(m.tries > 0):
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

// stepAside reruns a slow script, or a command that needs a recall, outside its key queues. Later
// commands of its connection reenter the queues after it.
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

// settle commits the members' writes and sets the outcomes of those that need not rerun.
func (s *server) settle(r *round, members []*entry) {
	if !r.latest && (!r.changes || r.needsLatest) { // the reads might be stale
		members[0].latest = true
		return
	}
	reserved := members[0].tries > 1                               // the keys might be reserved, which only a write ends
	if len(r.writes) == 0 || !r.changes && !r.moved && !reserved { // the reads form a consistent snapshot
		for _, m := range members {
			m.finished = true
		}
		return
	}
	r.commit = commit{members[0].ctx, members}
	result, err := s.write(&r.commit, r.identity, r.writes, earliestExpiry(members), members[0].tries > 0 &&
		mayReserve(members))
	switch {
	case err != nil:
		withdraw(members, func(m *entry) bool { return m.unwritten(err) })
	case result.Status == api.StatusOK:
		r.committed(result, members)
	case result.Status == api.StatusBusy:
		for _, m := range members {
			m.latest = true
			m.tries++
		}
		withdraw(members, (*entry).conflicted)
		if n := members[0].tries; n > 1 && !members[0].finished {
			wait.For(members[0].ctx, nil, wait.Backoff(n-2, time.Millisecond, busyPauseMax))
		}
	case len(members) == 1:
		members[0].finished = true
		members[0].void()
		members[0].refused(result)
	default: // some members caused the rejection
		r.separate(result, members)
	}
}

// mayReserve reports whether the next write to the members' keys may be reserved for this node,
// which delays other nodes' clients.
func mayReserve(members []*entry) bool {
	return !slices.ContainsFunc(members, func(m *entry) bool {
		return slices.ContainsFunc(m.attempt.keys, func(k seenKey) bool { return !m.mayDelay(k.name) })
	})
}

// separate makes the members that caused a rejection run alone.
func (r *round) separate(refusal api.Result, members []*entry) {
	if at := int(refusal.Position) - 1; at >= 0 && at < len(r.origins) && r.origins[at].entry != nil {
		reason := r.origins[at]
		for _, o := range r.origins { // the same quota can reject them all
			if o.entry != nil && o.created == reason.created && o.entry.identity() == reason.entry.identity() {
				o.entry.alone = true
			}
		}
		return
	}
	late := max(earliestExpiry(members), refusal.At)
	for _, m := range members {
		m.alone = refusal.Status != api.StatusLate || m.expires != 0 && m.expires <= late
	}
}

// withdraw finishes members whose writes had no effect, up to the first one that reruns. Those
// behind it must rerun too, because entries leave the key queues in order.
func withdraw(members []*entry, over func(*entry) bool) {
	for _, m := range members {
		m.finished = over(m)
		if !m.finished {
			return
		}
	}
}

// void discards the result of an attempt that had no effect.
func (e *entry) void() {
	e.result = nil
	e.ok = false
	e.bytes = nil
}

// earliestExpiry returns the earliest expiry among the members.
func earliestExpiry(members []*entry) (first api.Instant) {
	for _, m := range members {
		if m.expires != 0 && (first == 0 || m.expires < first) {
			first = m.expires
		}
	}
	return first
}

// conflicted is called when other clients changed the keys first. It returns false if the entry
// reruns in the next round.
func (e *entry) conflicted() (over bool) {
	if e.ctx.Err() != nil {
		e.void()
		e.fail("TRYAGAIN too much contention on these keys")
		return true
	}
	if e.apart || len(e.keys) == 0 && len(e.names) == 1 { // a single-key read
		return false
	}
	more := slices.Clip(e.keys)
	for _, k := range e.attempt.keys {
		if !slices.Contains(more, k.name) && e.mayDelay(k.name) {
			more = append(more, k.name)
		}
	}
	if len(more) == len(e.keys) || !e.conn.mayRequeue(e.call) {
		return false
	}
	e.keys, e.again = more, true
	return true
}

// unwritten is called when the entry's writes failed or their outcome is unknown. It returns false
// if there is time to retry.
func (e *entry) unwritten(err error) (over bool) {
	switch {
	case errors.Is(err, backend.ErrUnknown), errors.Is(err, backend.ErrClosed):
	case e.ctx.Err() == nil:
		return false
	case errors.Is(err, backend.ErrOverloaded), e.expires == tooLate:
		e.void()
		e.fail("TRYAGAIN " + err.Error())
		return true
	}
	e.conn.server.logger.Warn("closing Redis connection: command outcome is unknown", "error", err)
	e.void()
	e.quiet = true
	return true
}

// committed records the result of the committed command in its members.
func (r *round) committed(result api.Result, members []*entry) {
	for _, m := range members {
		m.finished = true
		m.at = result.Index
		m.changed = true
		if m.tracks && slices.ContainsFunc(m.attempt.keys, func(k seenKey) bool {
			return r.find(k.name).changedAfter(m, members)
		}) {
			m.at-- // it has not seen the latest change
		}
	}
	token, rest := result.Token, result.Rest.All()
	for i := range r.writes {
		w, from := &r.writes[i], &r.origins[i]
		if !from.fresh {
			continue
		}
		if from.created && r.find(w.Name).changed == from.entry && !data.IsList(w.Value) {
			if from.entry.taken == nil {
				from.entry.taken = from.entry.lock[:0]
			}
			from.entry.taken = append(from.entry.taken, w.Name)
		}
		if m := from.entry; time.Since(m.arrived) > promptTime {
			m.conn.server.lateWrites.add(token, m.arrived)
		}
		if len(rest) > 0 {
			token, rest = rest[0], rest[1:]
		}
	}
}

// changedAfter reports whether a member after m changed the key.
func (k *roundKey) changedAfter(m *entry, members []*entry) bool {
	return k != nil && k.changed != nil && slices.Index(members, k.changed) > slices.Index(members, m)
}
