package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A read-write lock is a mutex that some clients acquire in the mode api.Shared. Its writers are
// the mutex's holders: see mutex.go.
//
//   - Any number of readers hold it together, while no writer does: see fitsReader.
//   - Readers cannot starve a writer. Suppose s1 reads, s2 waits to write, and s3 asks to read. s3
//     fits beside s1, but if it got the lock, a stream of readers could keep s2 waiting forever. So
//     State.checkSpec grants only a request that fits and that overtakes no waiter (I6, and
//     State.overtakes in queue.go). s3 queues behind s2.
//   - Writers cannot starve a reader, because all wait in one queue, in their order of arrival.
//   - Readers that are next to each other in the queue are granted together, since
//     State.grantQueue continues while the first waiter fits.
//   - An owner re-enters its hold in the same mode only, and then passes the queue. To change the
//     mode, it upgrades or downgrades: see State.convert.

// fitsReader reports whether the name has no holds, or only shared ones (I1).
func (l *lock) fitsReader() bool {
	//fault:reader-joins-writer true
	return l.mode != api.Exclusive && l.taken == 0
}

// A conversion changes the mode of a grant: a writer becomes a reader (a downgrade), or the reverse
// (an upgrade). It is an OpAcquire of the same names, with Command.Converts set to the grant it
// replaces. No other client gets the lock in between.
//
// An upgrade waits for the other readers to leave. It goes to the head of the queue, since the
// other waiters are waiting for its hold anyway. Each lock can have only one waiting upgrade: a
// second would wait for the first, and the first for the second, so the second gets StatusDeadlock.
//
// The grant gets a new ID, so that a delayed release of the old one ends nothing. If a client
// abandons an upgrade that was already granted, the old grant is restored. A downgrade cannot be
// undone, because other readers might have joined.

// A former is what a grant was before its upgrade.
type former struct {
	id    api.GrantID
	seq   api.Seq
	mode  api.Mode
	token api.Token
}

// isConversion reports whether r replaces a grant. Its owner then already holds its names, and it
// waits at the head of their queues.
func (r *request) isConversion() bool { return r.converts != 0 }

// convertible checks that a request can replace the grant it names, and gives the request that
// grant's owner.
func (s *State) convertible(r *request, c *api.Command) api.Result {
	rows := s.entitled(r.session, c.Converts, c.Proof)
	if len(rows) == 0 || rows[0].kind != holderClient {
		return api.Result{Status: api.StatusNotHeld}
	}
	// A run keeps its grant.
	if s.jobTable.IsRunning(c.Converts) || len(rows) != len(c.Specs) {
		return api.Result{Status: api.StatusInvalid}
	}
	for i := range c.Specs {
		spec := &c.Specs[i]
		at := slices.IndexFunc(rows, func(g *grant) bool { return g.name == spec.Name })
		switch {
		case at < 0:
			return api.Refused(api.StatusInvalid, i)
		case s.lock(spec.Name).kindOf(rows[at].mode) != api.KindLock:
			return api.Refused(api.StatusKindConflict, i)
		case rows[at].mode != spec.Mode && rows[at].depth() > 1: // the hold's other grants would change mode too
			return api.Refused(api.StatusModeConflict, i)
		case rows[at].mode != spec.Mode && s.hasGuest(spec.Name), // a guest is exclusive, like its host
			rows[at].ticket != "": // its ticket states the mode
			return api.Refused(api.StatusModeConflict, i)
		}
	}
	r.owner, r.converts = rows[0].owner, c.Converts
	r.within = append([]api.GrantRef{rows[0].ref()}, r.within[max(0, len(r.within)-api.WithinMax+1):]...) // held meanwhile
	return api.Result{}
}

// converts reports whether one name can be converted now. g is the first grant of its hold.
func (s *State) converts(l *lock, g *grant, to api.Mode) bool {
	return g.mode == to || g.depth() == 1 && (to == api.Shared || l.holds == 1)
}

// wakeConversion wakes a conversion that might have waited for its hold to have a single grant.
func (s *State) wakeConversion(l *lock) {
	if first := s.firstInLine(l); first != nil && first.isConversion() {
		s.wakeQueue(l.name)
	}
}

// convert gives a grant a new ID and the modes in specs.
func (s *State) convert(r *request, specs []api.LockSpec) api.Result {
	s.lastGrant++
	now := former{id: s.lastGrant}
	if r.sender == r.session {
		now.seq = r.seq
	}
	s.exchange(r.session, r.converts, func(g *grant) former {
		f := now
		spec := specs[slices.IndexFunc(specs, func(spec api.LockSpec) bool { return spec.Name == g.name })]
		f.mode, f.token = spec.Mode, g.token
		if g.mode == api.Shared && spec.Mode == api.Exclusive {
			f.token = s.newToken(g.session, g.name) // higher than the other readers' tokens
		}
		return f
	}, r.key, specs[0].Mode == api.Exclusive)
	result := api.Result{Status: api.StatusOK, Grant: now.id, Count: 1}
	if r.sender != r.session && r.session != api.ReservedSession {
		result.Session = r.session
	}
	var rest []byte
	rows := s.namesOf(r.session, now.id)
	for i := range specs {
		g := rowNamed(rows, &specs[i])
		result.Until = g.until
		if i == 0 {
			result.Token = g.token
		} else {
			rest = g.token.AppendTo(rest)
		}
	}
	result.Rest = api.Tokens(rest)
	return result
}

// undo ends a grant that its client never received. Undoing an upgrade restores the previous grant.
// The result is the same as endGrant's.
func (s *State) undo(g *grant) (left uint32) {
	if g.former == nil {
		return s.endGrant(g, api.StatusAbandoned)
	}
	names, depth := 0, uint32(0)
	s.exchange(g.session, g.id, func(g *grant) former {
		f := *g.former
		names, depth = names+1, g.depth()
		if depth > 1 {
			f.mode, f.token = g.mode, g.token // the owner has since re-entered as a writer
		}
		return f
	}, api.Nonce{}, false) // no key: the client already got the response to the original acquire
	if names > 1 {
		return 0
	}
	return depth
}

// releaseConverted handles the release of a grant that no longer exists. If an upgrade replaced it,
// the client might never have seen the response, and undoing that upgrade must not restore the
// released grant. (A client with its own session waits for the undo instead.)
func (s *State) releaseConverted(ss *session, c *api.Command) {
	to, refusal := s.holderOf(ss, c)
	if c.Behalf == api.BehalfSelf || refusal != 0 {
		return
	}
	l := s.lock(c.Specs[0].Name)
	if l == nil || l.holders.one == nil {
		return
	}
	g := l.holders.one
	if g.session != to.id || g.former == nil || g.former.id != c.Grant || !g.proof.Accepts(c.Proof) {
		return
	}
	for _, row := range s.namesOf(g.session, g.id) {
		later, changed := *row, *row.terms                                 // row might be in a View
		changed.inheritedMin = max(changed.inheritedMin, changed.minUntil) // the client did receive the original grant
		changed.former = nil
		later.era, later.terms = s.era, s.terms.keep(changed)
		s.replaceGrant(&later)
	}
}

// exchange replaces each row of a grant with a new one for the same holder, under this idempotency
// key. If undoable is set, the new rows remember the old ones.
func (s *State) exchange(id api.SessionID, old api.GrantID, becomes func(*grant) former, key api.Nonce, undoable bool) {
	rows := slices.Clone(s.namesOf(id, old))
	first, next := rows[0], api.GrantRef{Session: id}
	s.timers.remove(first.timer)
	s.endKey(first)
	listens := s.removeListener(rows)
	var timer *timer
	for _, g := range rows {
		f := becomes(g)
		next.Grant = f.id
		if timer == nil && g.until > 0 {
			timer = s.timers.add(g.until, timerGrant, uint64(f.id), id)
		}
		later, changed := *g, *g.terms // g might be in a View
		changed.former = nil
		if undoable {
			changed.former = &former{g.id, g.seq, g.mode, g.token}
		}
		changed.key = key
		later.era = s.era
		later.id = f.id
		later.seq = f.seq
		later.mode = f.mode
		later.token = f.token
		later.timer = timer
		later.terms = s.terms.keep(changed)
		s.noteGrant(api.ChangeEnded, g, api.StatusOK)
		s.grants.Delete(g)
		s.grants.ReplaceOrInsert(&later)
		s.indexGrant(&later)
		l := s.ownLock(s.lock(g.name))
		l.holders.remove(g)
		l.holders.put(&later)
		if l.holds == 1 {
			l.mode = later.mode
		}
		if key != (api.Nonce{}) {
			s.keys[later.idempotencyKey()] = f.id
		}
		s.noteGrant(api.ChangeGranted, &later, api.StatusOK)
		s.updateReentries(l, later.holder())
		s.wakeQueue(g.name)
		s.wakeOwner(&later) // it might be waiting for the name in the new mode
	}
	if listens != nil {
		s.addListener(&listener{GrantRef: next, recalled: listens.recalled}, rows)
	}
	s.endConversions(first.name, first.ref(), key)
	s.moveNested(first.ref(), next)
}

// moveNested moves the waits nested in a grant to its replacement. There can be a million, so it
// stops when the search budget is spent. A deadlock might then go undetected.
func (s *State) moveNested(from, to api.GrantRef) {
	var all []*waiter
	s.waitsWithin(from, func(w *waiter) bool {
		s.visitsLeft -= changeSteps * (len(w.within) + len(w.specs))
		if s.visitsLeft > 0 {
			all = append(all, w)
		}
		return s.visitsLeft > 0
	})
	for _, w := range all {
		s.dequeue(w)
		moved := *w // w might be in a View
		moved.within = slices.Clone(w.within)
		for i := range moved.within {
			if moved.within[i] == from {
				moved.within[i] = to
			}
		}
		s.enqueue(&moved)
	}
}

// endConversions rejects the waiting conversions of a grant that has ended. They are at the head of
// its name's queue. If a conversion with an idempotency key replaced the grant, its duplicates are
// left to completeDuplicates.
func (s *State) endConversions(name string, of api.GrantRef, by api.Nonce) {
	var all []*waiter
	s.walkQueue(&s.probe.outer, name, func(e *queueEntry) bool {
		if w := e.waiter; w.converts == of.Grant && w.session == of.Session && (by == api.Nonce{} || w.key != by) {
			all = append(all, w)
		}
		return e.waiter.isConversion()
	})
	for _, w := range all {
		s.refuseWaiter(w, api.StatusNotHeld)
	}
}
