package resp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/data"
	"github.com/lockd-io/lockd/transport/resp/script"
)

// A round is one run of its members' commands, in their order. Each sees the keys as those before
// it leave them, though nothing is committed yet. One command of the state machine then has the
// writes of all. It has effect only if all keys are as the round has read them, and no member gets
// its reply before that. Otherwise all run again.
//
// So a reply is as new as its command: a member has joined before the round has read a key, or
// before its writes were sent.
type round struct {
	identity string // of the first member
	latest   bool   // it reads the keys as they are after everything that was acknowledged before
	keys     []*roundKey
	byName   map[string]*roundKey // the same, if there are many

	firstKey  roundKey // memory of the first one, and of the lists
	keyRoom   [1]*roundKey
	firstFrom [2]origin

	writes  []fsm.Write
	origins []origin // of the writes
	size    int      // of the writes, in bytes
	changes bool
	doubts  bool          // a reply depends on what only the latest keys tell
	took    time.Duration // CPU time of all members
	asked   bool          // since the last member has joined, this node has had the latest keys
	now     fsm.Instant   // the machine time of that
	at      fsm.Index     // of the state that was read last
	moved   bool          // not all was read from the same state
}

// A roundKey is a key as the members so far leave it.
type roundKey struct {
	seenKey
	write   int    // the position of its first write in round.writes, from 1; 0: it has none
	changed *entry // the last member that has changed it
	ends    bool   // a member has set when it ends
	// awaited: clients of lockd itself wait for the lock. They get it when the key is deleted, so
	// what comes after a change is not known.
	awaited bool
}

// An origin says where a write comes from.
type origin struct {
	entry *entry
	fresh bool // it gives the key a new token
	made  bool // there was no such key before
}

// errUnsettled ends the run of a member that must know the outcome of those before it. It is no
// data.Error, which a script could catch.
var errUnsettled = errors.New("this depends on commands that are not committed yet")

// lead runs the members' commands until the first of them has its outcome, and lets the next one lead the rest.
func (s *Server) lead(members []*entry) {
	first := members[0]
	defer s.service.Panics.Contain(protocolName, func() { // the others in these queues must not wait forever
		for _, m := range members {
			m.over, m.ok, m.quiet = true, false, true
		}
		s.dismiss(members)
	})
	for !first.over {
		r := &first.round
		*r = round{latest: first.latest, identity: first.identity()}
		r.keys, r.origins = r.keyRoom[:0], r.firstFrom[:0]
		members = s.queue.join(members)
		n := 0 // so many of them r has run
		for n < len(members) && (n == 0 || r.admits(first, members[n])) && r.run(members[n]) {
			if n++; n == len(members) && r.changes { // or those who come now would get what was read before
				if members = s.queue.join(members); len(members) > n {
					r.asked = false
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
		s.queue.handOver(members)
	}
}

// admits reports whether a member can run in the same round as the first one, which waits for it.
func (r *round) admits(first, m *entry) bool { return !first.alone && !m.alone && r.took < roundTime }

// dismiss has the members leave the queue that have their outcome, and returns the others.
func (s *Server) dismiss(members []*entry) (rest []*entry) {
	for i, m := range members {
		switch {
		case !m.over:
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

// run runs a member's command. It returns false if that must wait for the next round.
func (r *round) run(m *entry) bool {
	if r.size > roundSizeMax || len(r.writes) > fsm.WritesMax/2 || m.conn.behind(m.call) != nil {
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
	m.bytes, m.quiet, m.outcome = nil, false, outcome{}
	if m.place.reserved > 0 { // by an earlier run
		_ = m.conn.reserve(m.place, 0)
	}
	a = &attempt{call: m.call, round: r, queued: len(m.keys) > 0, alone: workMax == 0}
	a.tx = data.Tx{Read: a.read, List: a.list, Clock: time.Now, Prefix: m.prefix(), WorkMax: workMax}
	reply, err = a.contained(m.do)
	if err == nil && m.who.HasPolicy() { // mayWrite searches the scripts for the values of the keys
		err = a.tx.Spend(len(a.keys) * sizeOf(a.said) / 8)
	}
	return a, reply, err
}

// conclude takes the reply of a member, and its writes. It returns false if the member must wait for the next round.
func (r *round) conclude(m *entry, a *attempt, reply any, err error) bool {
	if errors.Is(err, errUnsettled) || errors.Is(err, script.ErrQueued) || a.queued && errors.Is(err, data.ErrCostly) {
		return false
	}
	m.attempt, m.looked, a.changes = a, a.tx.Looked, a.tx.Changes()
	switch {
	case err != nil:
		r.doubts = r.doubts || errors.As(err, new(data.Error))
		m.unanswered(err)
	case m.undo != nil && m.conn.isBroken(): // it would take an item from a list for a client that has disconnected
		m.quiet = true
	case !a.mayWrite():
		r.doubts = true
	default:
		m.result, m.ok = reply, true
		r.add(m)
	}
	return true
}

// stepAside has a script that takes too long run again without a place in the queues of its keys, and a later
// command of its connection enter them again after that.
func (e *entry) stepAside() {
	e.over, e.again = true, true
	e.apart = e.conn.stepAside(e.call)
}

// errPanicked ends the connection whose command panics.
var errPanicked = fmt.Errorf("%w: a bug of lockd", backend.ErrClosed)

// contained runs a member's command, perhaps in the goroutine of another connection, which continues if it panics.
func (a *attempt) contained(do step) (reply any, err error) {
	defer a.conn.server.service.Panics.Contain(protocolName, func() { err = errPanicked })
	return do(a)
}

// settle commits what the members have written, and sets their outcomes, except for those that must run again.
func (s *Server) settle(r *round, members []*entry) {
	if !r.latest && (!r.changes || r.doubts) { // it may be otherwise by now
		members[0].latest = true
		return
	}
	reserved := members[0].tries > 1                               // perhaps: a write ends that
	if len(r.writes) == 0 || !r.changes && !r.moved && !reserved { // all that was read is true at one time
		for _, m := range members {
			m.over = true
		}
		return
	}
	result, err := s.write(members[0].ctx, r.identity, r.writes, expiryOf(members), members[0].tries > 0 && mayReserve(members))
	switch {
	case err != nil:
		withdraw(members, func(m *entry) bool { return m.unwritten(err) })
	case result.Status == fsm.StatusOK:
		r.committed(result, members)
	case result.Status == fsm.StatusBusy:
		for _, m := range members {
			m.latest = true
			m.tries++
		}
		withdraw(members, (*entry).overtaken)
		if n := members[0].tries; n > 1 && !members[0].over {
			wait.For(members[0].ctx, nil, wait.Backoff(n-2, time.Millisecond, busyPauseMax))
		}
	case len(members) == 1:
		members[0].over = true
		members[0].void()
		members[0].refused(result)
	default: // some of them are the reason
		r.separate(result, members)
	}
}

// mayReserve reports whether the next write of the members' keys may be reserved for this node, which delays the
// clients of other nodes.
func mayReserve(members []*entry) bool {
	return !slices.ContainsFunc(members, func(m *entry) bool {
		return slices.ContainsFunc(m.attempt.keys, func(k seenKey) bool { return !m.mayDelay(k.name) })
	})
}

// separate has the members that are the reason for a refusal run alone.
func (r *round) separate(refusal fsm.Result, members []*entry) {
	if at := int(refusal.Position) - 1; at >= 0 && at < len(r.origins) && r.origins[at].entry != nil {
		reason := r.origins[at]
		for _, o := range r.origins { // the same quota can refuse them all
			if o.entry != nil && o.made == reason.made && o.entry.identity() == reason.entry.identity() {
				o.entry.alone = true
			}
		}
		return
	}
	late := max(expiryOf(members), refusal.At)
	for _, m := range members {
		m.alone = refusal.Status != fsm.StatusLate || m.expires != 0 && m.expires <= late
	}
}

// withdraw ends members whose writes have had no effect, until one of them runs again. Those behind that one
// must run again, too: in the queues of their keys, nobody can leave before those ahead.
func withdraw(members []*entry, over func(*entry) bool) {
	for _, m := range members {
		if m.over = over(m); !m.over {
			return
		}
	}
}

// void drops what a run has made, if it had no effect.
func (e *entry) void() { e.result, e.ok, e.bytes = nil, false, nil }

// expiryOf is when the first of the members' commands expires.
func expiryOf(members []*entry) (first fsm.Instant) {
	for _, m := range members {
		if m.expires != 0 && (first == 0 || m.expires < first) {
			first = m.expires
		}
	}
	return first
}

// overtaken is called when others have changed the keys. It returns false if the entry runs again in the next round.
func (e *entry) overtaken() (over bool) {
	if e.ctx.Err() != nil {
		e.void()
		e.fail("TRYAGAIN others write the same keys all the time")
		return true
	}
	if e.apart || len(e.keys) == 0 && len(e.names) == 1 { // that only reads its key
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

// unwritten is called when it is not known whether the entry's writes are committed, or when they
// are certainly not. It returns false if there is time to try again.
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
	e.conn.server.logger.Warn("a Redis client's connection ends, because the outcome of its command is unknown", "error", err)
	e.void()
	e.quiet = true
	return true
}

// committed sets what the members must know of the command that has their writes.
func (r *round) committed(result fsm.Result, members []*entry) {
	for _, m := range members {
		m.over, m.at, m.changed = true, result.Index, true
		if m.tracks && slices.ContainsFunc(m.attempt.keys, func(k seenKey) bool { return r.find(k.name).changedAfter(m, members) }) {
			m.at-- // it has not seen the latest change
		}
	}
	token, rest := result.Token, result.Rest.All()
	for i := range r.writes {
		w, from := &r.writes[i], &r.origins[i]
		if !from.fresh {
			continue
		}
		if from.made && r.find(w.Name).changed == from.entry && !data.IsList(w.Value) {
			if from.entry.taken == nil {
				from.entry.taken = from.entry.lock[:0]
			}
			until := fsm.Instant(0)
			if w.TTL > 0 {
				until = result.At.Add(w.TTL)
			}
			from.entry.taken = append(from.entry.taken, taken{w.Name, w.Value, token, until})
		}
		if len(rest) > 0 {
			token, rest = rest[0], rest[1:]
		}
	}
}

// changedAfter reports whether a later member than m has changed the key.
func (k *roundKey) changedAfter(m *entry, members []*entry) bool {
	return k != nil && k.changed != nil && slices.Index(members, k.changed) > slices.Index(members, m)
}
