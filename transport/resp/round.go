package resp

import (
	"cmp"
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
		first.finished, first.again, first.bypassesQueues = true, true, true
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
	return hasRoom && r.took < roundTime && !r.ran[0].suspected && !m.suspected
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
			m.wake <- nil
		}
	}
	return rest
}

// run runs a member's command. It returns false if the member must wait for the next round.
func (r *round) run(m *entry) bool {
	a, reply, err := r.attempt(m, workMax)
	if errors.Is(err, data.ErrCostly) && !a.queued {
		if m.conn.server.costly.Enter(m.ctx, m.identity()) == nil {
			if a, reply, err = r.attempt(m, 0); a.inCostly {
				m.conn.server.costly.Leave()
			}
		}
	}
	r.took += a.took()
	return r.conclude(m, a, reply, err)
}

func (r *round) newAttempt(m *entry, workMax int) *attempt {
	a := &attempt{call: m.call, round: r, queued: len(m.first.keys) > 0, inCostly: workMax == 0}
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

// manyKeys is the number of keys at which a round indexes them by name.
const manyKeys = 8

func (r *round) find(name string) *roundKey {
	if r.byName != nil {
		return r.byName[name]
	}
	for _, k := range r.keys {
		if k.name == name {
			return k
		}
	}
	return nil
}

func (r *round) keep(k *roundKey) {
	r.keys = append(r.keys, k)
	switch {
	case r.byName != nil:
		r.byName[k.name] = k
	case len(r.keys) == manyKeys:
		r.byName = make(map[string]*roundKey)
		for _, k := range r.keys {
			r.byName[k.name] = k
		}
	}
}

// add merges a member's changes into the round, along with preconditions on the keys that it only
// read.
func (r *round) add(m *entry) {
	a := m.attempt
	for i := range a.changes {
		c, k := &a.changes[i], r.find(a.changes[i].Name)
		if a.keys[i].blocked {
			r.needsLatest = true
			continue // no write can require that a name is blocked
		}
		timed, until := c.Timed && k.Held && !k.Foreign && !k.ends, k.until
		r.needsLatest = r.needsLatest || c.Timed && !k.ends
		//fault:watch-misses-transient-key false
		if c.Transient {
			r.write(m, k, &data.Change{Effect: data.Puts, NewExpiry: true})
			c = &data.Change{Effect: data.Deletes}
		}
		r.write(m, k, c)
		first := &r.writes[k.write-1]
		if timed {
			first.Timed, first.Until = true, until
		}
		if since := a.keys[i].since; since != 0 {
			first.Since = min(cmp.Or(first.Since, since), since)
		}
	}
	for _, listing := range a.listings {
		r.append(listing, origin{})
	}
	for _, message := range a.tx.Messages {
		r.changes = true
		r.append(api.Write{Name: message.Channel, Kind: api.WriteMessage, Value: message.Text}, origin{})
	}
	createsList := func(c data.Change) bool { return !c.Was.Held && data.IsList(c.Value) }
	if len(r.writes) < api.WritesMax && slices.ContainsFunc(a.changes, createsList) {
		r.append(api.Write{Name: pushedChannel, Kind: api.WriteMessage}, origin{})
	}
}

// write applies a change to a key, and appends it to the writes. The first write to each key
// carries its precondition.
func (r *round) write(m *entry, k *roundKey, c *data.Change) {
	w := api.Write{Name: k.name, Token: k.token}
	from := origin{entry: m, created: !k.Held}
	switch c.Effect {
	case data.Puts:
		if by := m.identity(); by != r.identity {
			w.Identity = by
		}
		w.Kind = api.WritePut
		w.Value = c.Value
		w.TTL = api.Duration(c.TTL)
		from.fresh = !k.Held || k.Value != c.Value
	case data.Deletes:
		w.Kind = api.WriteDelete
	case data.Ends:
		w.Kind, w.TTL = api.WriteEnd, api.Duration(c.TTL)
	case data.Keeps:
		// Nothing to write.
	}
	if c.Effect == data.Puts && !c.NewExpiry && k.Held {
		w.TTL = api.KeepTTL
	}
	switch {
	case k.write == 0:
		r.append(w, from)
		k.write = len(r.writes)
	case k.changed != nil && c.Effect == data.Keeps:
	case k.changed != nil:
		w.Token, w.Chained = 0, true
		r.append(w, from)
	default: // earlier members have only read it
		first := &r.writes[k.write-1]
		w.Timed, w.Until = first.Timed, first.Until
		//fault:later-member-drops-watch skip
		w.Since = first.Since
		*first, r.origins[k.write-1] = w, from
		r.size += len(w.Value)
	}
	if from.fresh && k.changed == nil {
		k.fresh = k.write
	} else if from.fresh {
		k.fresh = len(r.writes)
	}
	if c.Effect != data.Keeps {
		r.changes = true
		k.change(m, c)
		k.changedBy = len(r.ran) + 1
	}
}

// futureToken returns the token that a held key has after the round's changes so far. It is valid
// once they are committed.
func (r *round) futureToken(name string) *api.Token {
	k := r.find(name)
	if k.fresh == 0 { // it was only renewed
		return new(r.writes[k.write-1].Token)
	}
	from := &r.origins[k.fresh-1]
	if from.token == nil {
		from.token = new(api.Token)
	}
	return from.token
}

func (r *round) append(w api.Write, from origin) {
	r.writes, r.origins = append(r.writes, w), append(r.origins, from)
	r.size += len(w.Name) + len(w.Value) + writeOverhead
}

// change applies a member's change to the key.
func (k *roundKey) change(m *entry, c *data.Change) {
	k.changed, k.token = m, unsettled
	if c.NewExpiry || c.Effect != data.Puts || !k.Held {
		k.Left = c.TTL
		k.until = unsettled
		k.ends = true
	}
	switch c.Effect {
	case data.Puts:
		k.Held = true
		k.Value = c.Value
		k.identity = m.identity()
	case data.Deletes:
		k.Key = data.Key{}
		k.token = 0
		k.until = 0
		k.identity = ""
	case data.Ends, data.Keeps:
		// The value stays the same.
	}
}

// settle commits the members' writes and sets the outcomes of those that need not rerun.
func (s *server) settle(r *round, members []*entry) {
	if !r.latest && (!r.changes || r.needsLatest) { // the reads might be stale
		members[0].latest = true
		return
	}
	// Only a write ends a reservation.
	reserved := slices.ContainsFunc(members, func(m *entry) bool { return m.reserved })
	if len(r.writes) == 0 || !r.changes && !r.moved && !reserved { // the reads are consistent
		for _, m := range members {
			m.finished = true
		}
		return
	}
	r.commit = commit{members[0].ctx, members}
	reserves := members[0].tries > 0 && mayReserve(members)
	for _, m := range members {
		m.reserved = m.reserved || reserves
	}
	result, err := s.write(&r.commit, r.identity, r.writes, earliestExpiry(members), reserves)
	r.concludeWrite(members, result, err)
}

// concludeWrite acts on the response to the round's writes.
func (r *round) concludeWrite(members []*entry, result api.Result, err error) {
	if err == nil && result.Status != api.StatusOK && result.Status != api.StatusLate {
		members[0].conn.unbatchedUntil.Store(time.Now().Add(unbatchedTime).UnixMilli())
	}
	switch {
	case err != nil:
		withdraw(members, func(m *entry) bool { return m.unwritten(err) })
	case result.Status == api.StatusOK:
		r.committed(result.Index, tokensOf(result), members)
	case result.Status == api.StatusBusy:
		r.retry(members, result)
	case len(members) == 1:
		members[0].finished = true
		members[0].void()
		members[0].refused(result)
	case r.refuseCreations(result, members):
	default: // some members caused the rejection
		r.separate(result, members)
	}
}

// retry prepares the members' next attempt after their keys have changed, or were reserved for
// another node.
func (r *round) retry(members []*entry, busy api.Result) {
	_, changed := busy.Blamed()
	for _, m := range members {
		m.latest = true
		m.tries++
		if changed {
			m.lost(r)
		}
	}
	withdraw(members, (*entry).conflicted)
	first := members[0]
	isNext := changed && first.reserved // a pause would only hold up the other nodes
	if first.tries > 1 && !first.finished && !isNext {
		wait.For(first.ctx, nil, wait.Backoff(first.tries-2, time.Millisecond, busyPauseMax))
	}
}

// lost records that a key of the entry's round has changed before the commit. A reservation
// usually lets a later attempt through. But the client might lack the right to one, and it does not
// stop another protocol's lock from changing hands.
func (e *entry) lost(r *round) {
	e.losses++
	if r.latest { // otherwise the node's copy might only have been stale
		e.conn.contendedUntil.Store(time.Now().Add(contendedTime).UnixMilli())
	}
	//fault:contended-group-starves false
	if e.losses > lossesMax {
		e.group = e.group[:(len(e.group)+1)/2]
		e.reserved = e.reserved && r.changes // a read stops trying to end its reservation
	}
}

// isContended reports whether the connection has recently lost a race for a key.
func (x *call) isContended() bool { return x.arrived.UnixMilli() < x.conn.contendedUntil.Load() }

// mayReserve reports whether the next write to the members' keys may be reserved for this node,
// which delays other nodes' clients.
func mayReserve(members []*entry) bool {
	return !slices.ContainsFunc(members, func(m *entry) bool {
		return slices.ContainsFunc(m.attempt.keys, func(k seenKey) bool { return !m.mayDelay(k.name) })
	})
}

// refuseCreations fails the first members if the quota has no room for the first one's key, and
// they each only create a key that is at least as large. It reports whether there were any. Run one
// by one, they would hold up their connection's renewals for a commit each.
func (r *round) refuseCreations(refusal api.Result, members []*entry) bool {
	if at, ok := refusal.Blamed(); !ok || at != 0 || refusal.Status != api.StatusLimit {
		return false
	}
	for i, m := range members[:min(len(members), len(r.writes))] {
		creates := r.origins[i].entry == m && r.origins[i].created && r.writes[i].Kind == api.WritePut
		if !creates || len(m.attempt.keys) > 1 || m.identity() != r.identity ||
			len(r.writes[i].Value) < len(r.writes[0].Value) {
			break
		}
		m.finished = true
		m.void()
		m.refused(refusal)
	}
	return members[0].finished
}

// separate marks the members that might have caused a rejection as suspected.
func (r *round) separate(refusal api.Result, members []*entry) {
	if at, ok := refusal.Blamed(); ok && at < len(r.origins) && r.origins[at].entry != nil {
		reason := r.origins[at]
		reason.entry.suspected = true
		for _, o := range r.origins { // the same quota can reject other connections' commands
			isFirst := o.entry != nil && o.entry.first == o.entry
			if isFirst && o.created == reason.created && o.entry.identity() == reason.entry.identity() {
				o.entry.suspected = true
			}
		}
		return
	}
	late := max(earliestExpiry(members), refusal.At)
	for _, m := range members {
		m.suspected = refusal.Status != api.StatusLate || m.expires != 0 && m.expires <= late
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
	e.failure, e.failedScript = "", ""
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
	readsOne := len(e.keys) == 0 && len(e.names) == 1
	if e.bypassesQueues || e.first != e || readsOne { // it is in no key queue
		return false
	}
	more := slices.Clip(e.keys)
	for _, k := range e.attempt.keys {
		if !slices.Contains(more, k.name) && e.mayDelay(k.name) {
			more = append(more, k.name)
		}
	}
	if len(more) == len(e.keys) {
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

// tokensOf returns the tokens of the keys to which a committed command has given a new value.
func tokensOf(result api.Result) []api.Token {
	return append([]api.Token{result.Token}, result.Rest.All()...)
}

// committed records in the members that the entry at index has their writes. It takes their tokens
// from the front of tokens, and returns the rest.
func (r *round) committed(index api.Index, tokens []api.Token, members []*entry) []api.Token {
	for _, m := range members {
		m.finished = true
		// The entry can have later changes, by this round or by another node.
		//fault:reply-hides-its-entry index - 1 -> index
		m.at = index - 1
		for _, name := range m.trackedNames() {
			if k := r.find(name); k != nil && k.changed == m {
				m.wrote = append(m.wrote, name)
			}
		}
	}
	for _, from := range r.origins {
		if !from.fresh {
			continue
		}
		if from.token != nil {
			*from.token = tokens[0]
		}
		if m := from.entry; time.Since(m.arrived) > promptTime {
			m.conn.server.lateWrites.add(tokens[0], m.arrived)
		}
		//fault:batch-records-first-token false
		if len(tokens) > 1 {
			tokens = tokens[1:]
		}
	}
	return tokens
}
