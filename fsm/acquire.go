package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

// A request holds the parameters of a new or waiting acquire, apart from its names.
type request struct {
	holder                 // receives the grant
	identity *identity     // is charged for the grant
	turn     api.WaiterID  // arrival order among all waiters; turnLast if new
	sender   api.SessionID // sent the acquire, and receives the event when the wait ends
	seq      api.Seq       // of the acquire, in the sender's session
	key      api.Nonce     // idempotency key of an acquire on behalf of another
	maxHold  api.Duration
	minHold  api.Duration
	proof    uint64          // Command.Proof
	need     uint32          // number of names required; 0 means all
	within   []api.GrantRef  // enclosing grants, held until the acquire ends
	run      *jobs.Request   // nil unless it is for a job
	manual   *api.ManualHold // nil unless its holder is a holderPending
	ticket   *ticket         // nil unless it takes a grant over: see State.pass
	// converts is the grant that this request replaces, and the first of within. 0 means none.
	converts api.GrantID
	keyHash  string // see Command.HoldKey
	notify   bool   // Command.Notify
	detect   bool   // Command.Detect: see deadlock_audit.go
	// moved replaces turn in these names' queues: see State.StepAside.
	moved map[string]api.WaiterID
}

const turnLast = api.WaiterID(1<<64 - 1)

// before reports whether r is ahead of o in a queue.
func (r *request) before(o *request) bool {
	if first := r.isConversion(); first != o.isConversion() {
		return first
	}
	return r.turn < o.turn
}

// acquire grants a request immediately, queues it, or rejects it.
//
// Requests never overtake each other, even if they fit beside the holders: rwlock.go and
// semaphore.go say why. Suppose also that s1 holds, s2 waits, and s1 releases in the entry in which
// s3 acquires. If s3 got the lock because it is free at that moment, a stream of such commands
// could starve s2. So a freed lock is handed off before the next command runs (I2).
//
// A request for several names joins all their queues atomically, with one turn, and holds nothing
// until all are available. Such requests cannot deadlock each other: the queues share one global
// order, so the oldest request is at the head of each of its queues. For holders that take the same
// names one at a time, see deadlock_pass.go.
//
// A request that needs only some of its names also joins every queue, and gets the first available
// ones in its order of preference. It cannot be overtaken either, so it blocks free names until
// enough are available.
func (s *State) acquire(ss *session, c *api.Command, hash uint64) api.Result {
	to, refusal := s.holderOf(ss, c)
	if refusal != 0 {
		return api.Result{Status: refusal}
	}
	if c.Behalf != api.BehalfSelf { // not plain
		if result, done := s.resolveOnBehalf(ss, to, c, hash); done {
			return result
		}
	}
	by := s.requester(to, c)
	if !c.Resume || s.level < api.LevelParks { // resume checks that itself
		if refusal := s.checkAcquireLimits(to, by, c); refusal.Status != 0 { // veto
			return refusal
		}
	}
	r := request{
		holder: holder{session: to.id, owner: c.Owner}, identity: by, turn: turnLast,
		sender: ss.id, seq: c.Seq, key: c.Nonce, maxHold: c.MaxHold, minHold: c.MinHold, proof: c.Proof, need: c.Need,
		within: s.proven(c.Within), keyHash: presentedKeyHash(c), notify: c.Notify,
	}
	if c.Resume { // not plain
		return s.resume(&r, c)
	}
	if c.Converts != 0 { // not plain
		if refusal := s.convertible(&r, c); refusal.Status != 0 {
			return refusal
		}
	}
	if c.Job != nil { // not plain
		r.run = s.jobTable.NewRequest(c)
		if c.Job.Tick != nil {
			return s.admitTick(ss, &r, c, hash)
		}
	}
	return s.admit(ss, to, &r, c, hash)
}

// admit grants a valid request, queues it, or finds it busy.
func (s *State) admit(ss, to *session, r *request, c *api.Command, hash uint64) api.Result {
	s.steps += 2*len(c.Specs) + len(c.Within)
	blocked, free := api.NoSpec, uint32(0)
	spare := len(c.Specs) - r.needed(len(c.Specs))
	for i := range c.Specs {
		admitted, refusal := s.checkSpec(r, &c.Specs[i])
		switch {
		case refusal.Status == api.StatusKindConflict && spare > 0: // not plain
			spare--
			if blocked == api.NoSpec {
				blocked = i
			}
		case refusal.Status != 0:
			refusal.Blame(i)
			return refusal
		case admitted:
			free++
		case blocked == api.NoSpec:
			blocked = i
		}
	}
	if c.Need > 0 && free >= c.Need { // not plain
		blocked = api.NoSpec
	} else if c.Need > 0 { // not plain
		if refusal := s.checkQueues(c.Specs); refusal.Status != 0 {
			return refusal
		}
	}
	switch {
	case blocked == api.NoSpec:
		if why := s.jobTable.MayRun(r.run); why != 0 { // veto
			return api.Result{Status: why}
		}
		specs, which := s.choose(r, c.Specs)
		given := s.grantAll(specs, r, 0)
		given.Include(which)
		s.completeDuplicates(to, c.Nonce) // hook
		return given
	case c.Wait == 0:
		refusal := s.refuseTry(r, c, blocked)
		s.refuseKey(r, refusal.Status) // hook
		return s.noteBusy(r, c, refusal)
	}
	r.detect = c.Detect
	if refusal := s.checkWait(ss, r, c, blocked); refusal.Status != 0 { // veto
		return s.noteBusy(r, c, refusal)
	}
	return s.park(*r, c.Specs, c.Wait, hash)
}

// checkWait returns a nonzero refusal if a request must not wait: it exceeds a limit, the queue is
// longer than it accepts, or it would deadlock. blocked is the index of the first unavailable
// name.
func (s *State) checkWait(ss *session, r *request, c *api.Command, blocked int) api.Result {
	if refusal := s.checkWaitLimits(ss, r, c); refusal.Status != 0 {
		return refusal
	}
	key := idempotencyKey{r.session, c.Nonce}
	if position := s.longestQueue(c.Specs) + 1; c.MaxWaiters > 0 && position > c.MaxWaiters && !s.isDuplicate(key) {
		s.refuseKey(r, api.StatusBusy)
		return api.QueueTooLong(position, blocked)
	}
	if cycle, closes := s.deadlock(r, c); closes {
		s.refuseKey(r, api.StatusDeadlock)
		return api.Deadlocked(cycle, blocked)
	}
	return api.Result{}
}

// checkSpec reports whether one name can be granted to a request now. A nonzero refusal says why a
// new request should not wait for it.
func (s *State) checkSpec(r *request, spec *api.LockSpec) (admitted bool, refusal api.Result) {
	l := s.lock(spec.Name)
	if l == nil {
		return true, api.Result{}
	}
	if refusal := l.conflict(spec, s.externalStore); refusal.Status != 0 {
		return false, refusal
	}
	if r.manual == nil && l.isHeldAsOtherKind(spec) { // not plain
		return false, api.Result{Status: api.StatusKindConflict}
	}
	if g := s.ownHold(l, &r.holder); g != nil {
		return s.checkReentry(l, g, r, spec)
	}
	if r.isGuestOf(l, spec) { // not plain
		return s.admitsGuest(l, r), api.Result{}
	}
	return l.fits(spec.Mode, spec.Permits, spec.Limit) && !s.overtakes(l, r), api.Result{} // I1, I6
}

// needed returns how many of its names the request requires, given their total.
func (r *request) needed(of int) int {
	if r.need > 0 {
		return int(r.need)
	}
	return of
}

// choose returns the names that a grantable request gets. If it needs only some, which has their
// indexes.
func (s *State) choose(r *request, specs []api.LockSpec) (chosen []api.LockSpec, which api.SpecSet) {
	if r.need == 0 {
		return specs, 0
	}
	for i := range specs {
		if admitted, _ := s.checkSpec(r, &specs[i]); admitted && len(chosen) < int(r.need) {
			chosen, which = append(chosen, specs[i]), which|1<<i
		}
	}
	return chosen, which
}

// # Safety
//
// Invariant: an abandoned acquire neither waits nor keeps a grant, except a manual hold that
// another attempt has found (State.withdrawManualHold).
//
// Assumptions:
//
//   - An acquire that the abandon has overtaken, through another node, never executes. Enforced by
//     [State.abandon], which marks its seq.
//   - Its grant is found even if the response and the event have been acknowledged. Enforced by
//     [State.acquired].

// abandon withdraws the acquire whose seq is target, whatever its state. It always succeeds.
func (s *State) abandon(ss *session, target api.Seq) api.Result {
	abandoned := api.Result{Status: api.StatusAbandoned, At: s.now, Index: s.applied}
	if w := s.waiter(ss.id, target); w != nil {
		//fault:abandoned-waiter-stays skip
		s.withdraw(w, api.StatusAbandoned)
		s.wakeQueues(w)
	} else if g := s.acquired(ss, target); g != nil && g.kind == holderValue {
		s.withdrawManualHold(g)
	} else if g != nil && s.isParked(g) {
		s.withdrawDetach(g)
	} else if g != nil {
		s.undo(g)
	}
	if e := s.endOfWait(ss, target); e != nil {
		changed := *e // e might be in a View
		changed.result = abandoned
		ss.events[e.id-ss.events[0].id] = &changed
	}
	//fault:acquire-after-abandon false
	if !ss.isSettled(target) {
		s.keep(ss, &storedResponse{seq: target, hash: hashAbandoned, result: abandoned})
	}
	return api.Result{Status: api.StatusOK}
}

// reclaim executes OpReclaim. The status is StatusNotHeld, and nothing changes, unless the session
// has yet to acknowledge that acquire's grant.
func (s *State) reclaim(c *api.Command) api.Result {
	ss := s.session(c.For)
	if ss == nil {
		return api.Result{Status: api.StatusNotHeld}
	}
	e := s.endOfWait(ss, c.Target)
	if e == nil || e.result.Status != api.StatusOK {
		return api.Result{Status: api.StatusNotHeld}
	}
	ss = s.own(ss)
	r := s.abandon(ss, c.Target)
	// The session was not renewed, so session.isBehind still needs its events in the order of time.
	// abandon has made a copy.
	s.endOfWait(ss, c.Target).result.At = e.result.At
	return r
}

// acquired finds the grant of the acquire with this seq: from its response, from its event or, if
// both are acknowledged (a renewal can overtake the abandon), among all the session's grants. A
// grant on behalf of another is found only through the response or the event. A client that has
// acknowledged both knows the grant ID and can release it.
func (s *State) acquired(ss *session, seq api.Seq) *grant {
	if a, found := s.known(ss, seq); found || !ss.isSettled(seq) {
		return s.grantOf(ss, seq, &a.result)
	}
	return s.grantOfSeq(ss, seq)
}

// grantOf returns the grant named in a response. It belongs to the session, or to the session on
// whose behalf the acquire was sent.
func (s *State) grantOf(ss *session, seq api.Seq, r *api.Result) *grant {
	if r.Grant == 0 || r.Count == 0 {
		return nil // an extension's response also names a grant, but has no count
	}
	if g := s.grant(ss.id, r.Grant); g != nil {
		if g.seq != seq {
			return nil // not the response to its acquire
		}
		return g
	}
	return s.grant(r.Session, r.Grant) // 0 is ReservedSession
}
