package fsm

import (
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// etcd clients lock by creating keys (package keyspace). Such a key holds or waits for its lock for
// as long as it exists. Its grants and waits belong to ReservedSession, with the key as their
// owner. There are no events: a client watches the keyspace to see when it is first.

// Awaited reports whether the last Apply ended an etcd client's wait. That client might be watching
// any node, and continues only once that node has applied the entry.
func (s *State) Awaited() bool { return s.awaited }

// runKeyspace runs a keyspace request.
func (s *State) runKeyspace(c *api.Command) api.Result {
	if !decodeRequest(c.Body, &s.keyspaceRequest) {
		return api.Result{Status: api.StatusInvalid, Limit: api.LimitKeyspace}
	}
	s.chargedTo = s.quotas.Identify(c.Identity)
	s.space.Asking = s.chargedTo
	response := s.space.Do(&s.keyspaceRequest, int64(s.now), (*keyspaceLocks)(s))
	s.steps += s.space.Steps()
	x := codec.Coder[string]{Out: s.encoded[:0]}
	codeResponse(&x, &response)
	s.encoded = x.Out
	return api.KeyspaceResult(string(x.Out))
}

// renewLeases renews a command's leases before expiry runs, as renewSender does for its session. A
// new leader's first command renews all leases.
func (s *State) renewLeases(c *api.Command) {
	switch {
	case c.Op == api.OpTakeover:
		s.space.Resume(int64(s.now))
	case c.Op == api.OpKeyspace && c.Body != "" && c.Body[0] == byte(keyspace.Renew):
		if _, refusal := s.sender(c); refusal == 0 {
			s.runKeyspace(c)
		}
	}
}

// keyspaceLocks implements keyspace.Locks.
type keyspaceLocks State

// Next draws from the token counter, which revisions share.
func (p *keyspaceLocks) Next() keyspace.Revision { return keyspace.Revision((*State)(p).nextToken()) }

func (p *keyspaceLocks) Latest() keyspace.Revision { return keyspace.Revision((*State)(p).LastToken()) }

func (p *keyspaceLocks) Check(name string) (lockable bool, refusal keyspace.Code) {
	s := (*State)(p)
	if !api.ValidName(name) {
		return false, keyspace.OK
	}
	l := s.lock(name)
	switch {
	case l != nil && !l.isIdle() && l.kind == api.KindSemaphore:
		return false, keyspace.Semaphore
	case l != nil && s.checkQueue(l, s.chargedTo).Status != 0,
		s.checkQuota(s.chargedTo, quota.Waiters, 1).Status != 0,
		s.checkQuota(s.chargedTo, quota.Grants, 1).Status != 0:
		return false, keyspace.Full
	default:
		return true, keyspace.OK
	}
}

func (p *keyspaceLocks) Enter(name, key string, created keyspace.Revision, another bool) {
	s := (*State)(p)
	s.keyspaceSpec[0] = api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive}
	r := request{holder: holder{api.ReservedSession, holderKey, key}, identity: s.chargedTo, turn: turnLast}
	if free, _ := s.checkSpec(&r, &s.keyspaceSpec[0]); !free {
		r.seq = api.Seq(s.lastWaiter + 1)
		s.park(r, s.keyspaceSpec[:], api.Forever, 0)
	} else if another {
		s.grantAll(s.keyspaceSpec[:], &r, 0)
	} else {
		s.grantAll(s.keyspaceSpec[:], &r, api.Token(created))
	}
	if key != name {
		s.ownLock(s.lock(name)).shown = true
	}
}

func (p *keyspaceLocks) Leave(name, key string) {
	s := (*State)(p)
	l := s.lock(name)
	if l == nil {
		return
	}
	h := holder{api.ReservedSession, holderKey, key}
	if g := s.ownHold(l, &h); g != nil {
		s.endGrant(g, api.StatusOK)
	} else if e := s.ownersWaiter(&wakeup{name: name, holder: h}, 0); e != nil {
		s.withdraw(e.waiter, api.StatusAbandoned)
		s.wakeQueues(e.waiter)
	}
}

func (p *keyspaceLocks) ShowHeld(name string) {
	s := (*State)(p)
	if l := s.lock(name); l != nil && l.kind == api.KindLock && !l.named && s.space.Pair(name) == nil {
		s.ownLock(l).named = true
		s.space.AddPlaceholder(l.name, "", p.Next()) // name might alias the entry
	}
}

// Keyspace returns the keyspace, which the caller must not modify.
func (s *State) Keyspace() *keyspace.State { return s.space }

// An etcd client considers itself the holder of NAME once no key under NAME/ is older than its own:
// see Mutex in go.etcd.io/etcd/client/v3/concurrency. So once one requests a lock that is in use,
// the lock is shown: every holder and waiter without such a key gets a placeholder.
//
// Invariant: the keys of a shown lock were created in the order in which their owners hold and wait
// for it (I10). A new key sorts last, so a placeholder is reassigned rather than recreated:
//
//	the lock becomes shown   ShowQueue          creates them for holds, then for waiters in order
//	a request is queued      showWaiter         creates one, at the end like its waiter
//	a waiter is granted      keepPlaceholders   reassigns it to the hold
//	a hold begins            showHold           creates one, unless its wait has left one
//	a hold replaces another  movePlaceholder    reassigns it
//	a wait or a hold ends    removePlaceholder  deletes it
//	the lock is hidden       hideQueue          deletes them all
//
// That suffices for a queue that is served in order. Each feature that lets a request overtake
// another has its own way to keep the invariant:
//
//	isConversion    this waiter needs no key, since its hold has one     rwlock.go
//	isGuest         this hold shares the key of another, and inherits it manual.go
//	updateSkipping  no waiter is skipped while its lock is shown         queue_absence.go

// A placeholder is an etcd key that stands for a waiter or a hold.
type placeholder struct {
	name   string
	holder              // its owner
	turn   api.WaiterID // of a waiter; 0 for a hold
	key    string       // in the keyspace
}

func placeholderLess(a, b *placeholder) bool {
	switch {
	case a.name != b.name:
		return a.name < b.name
	case a.holder != b.holder:
		return a.holder.less(&b.holder)
	default:
		return a.turn < b.turn
	}
}

// ShowQueue implements keyspace.Locks. It returns how many keys are needed, and creates none if
// that exceeds most.
func (p *keyspaceLocks) ShowQueue(name string, most int) (needed int) {
	s := (*State)(p)
	l := s.lock(name)
	if l == nil || l.shown || l.kind != api.KindLock {
		return 0
	}
	needed = int(l.holds + l.waiting)
	if needed > most {
		return needed
	}
	l = s.ownLock(l)
	l.shown = true
	l.holders.each(nil, func(g *grant) bool {
		s.showHold(l, g)
		return true
	})
	s.walkQueue(&s.probe.outer, name, func(e *queueEntry) bool {
		s.updateSkipping(e)
		s.showWaiter(l, e.waiter)
		return true
	})
	return needed
}

// mayHide reports whether a shown queue can be hidden again if it has no etcd key. The only gain
// is that absent waiters can be skipped.
//
// A hold keeps its placeholder. Observers would take the deletion for a release, and so would a
// candidate whose own key has just expired: it would consider itself elected alongside the holder.
func (s *State) mayHide(l *lock) bool {
	return l.shown && l.holds == 0 && l.waiting <= keyspace.ShownMax
}

// hideQueue undoes ShowQueue if mayHide allows it and no etcd client waits.
func (s *State) hideQueue(l *lock) {
	if !s.mayHide(l) {
		return
	}
	all := while(s.queues, firstOf(l.name), func(e *queueEntry) bool {
		return e.spec.Name == l.name && !e.waiter.isKeyspaceKey()
	})
	s.steps += len(all)
	if len(all) < int(l.waiting) {
		return
	}
	s.ownLock(l).shown = false
	for _, e := range all {
		s.removePlaceholder(l.name, e.waiter.holder, e.waiter.turn)
		s.updateSkipping(e)
	}
	s.steps += s.space.Steps()
	s.wakeQueue(l.name)
}

// needsPlaceholder reports whether the lock's queue is shown to etcd clients and h has no key of
// its own in it. An etcd client's key is its owner, and the key NAME itself is not under NAME/.
func (l *lock) needsPlaceholder(h *holder) bool {
	//fault:holder-hidden-from-etcd false
	return l.shown && (h.kind != holderKey || h.owner == l.name)
}

// showWaiter creates a waiter's placeholder, if it needs one.
func (s *State) showWaiter(l *lock, w *waiter) {
	if l.needsPlaceholder(&w.holder) && !w.isConversion() {
		s.addPlaceholder(&placeholder{name: l.name, holder: w.holder, turn: w.turn}, 'w', uint64(w.turn))
	}
}

// showHold creates the placeholder of g's hold, if it needs one.
func (s *State) showHold(l *lock, g *grant) {
	if h := g.holder(); l.needsPlaceholder(&h) && !l.isGuest(&h) {
		s.addPlaceholder(&placeholder{name: l.name, holder: h}, 'g', uint64(g.id))
	}
}

// addPlaceholder adds t, unless it exists, with a key that ends in a letter and a number.
func (s *State) addPlaceholder(t *placeholder, letter byte, number uint64) {
	if s.placeholders.Has(t) {
		return
	}
	t.key = keyspace.PlaceholderKey(t.name, letter, number)
	s.placeholders.ReplaceOrInsert(t)
	label := ""
	if ss := s.session(t.session); ss != nil {
		label = ss.label
	}
	s.space.AddPlaceholder(t.key, label, (*keyspaceLocks)(s).Next())
}

// movePlaceholder reassigns a placeholder, if there is one, to another hold. A new key would sort
// behind the waiters.
func (s *State) movePlaceholder(name string, of holder, turn api.WaiterID, to holder) {
	if t, had := s.placeholders.Delete(&placeholder{name: name, holder: of, turn: turn}); had {
		s.placeholders.ReplaceOrInsert(&placeholder{name: t.name, holder: to, key: t.key}) // name might alias the entry
	}
}

// keepPlaceholders reassigns w's placeholders to its holds, just before w is granted. Those for
// names that it re-enters or does not get are deleted with the wait.
func (s *State) keepPlaceholders(w *waiter, granted []api.LockSpec) {
	if s.placeholders.Len() == 0 {
		return
	}
	for i := range granted {
		name := granted[i].Name
		if !s.lock(name).isGuest(&w.holder) && !s.placeholders.Has(&placeholder{name: name, holder: w.holder}) {
			s.movePlaceholder(name, w.holder, w.turn, w.holder)
		}
	}
}

// removePlaceholder deletes the key of a waiter or a hold, if it has one.
func (s *State) removePlaceholder(name string, h holder, turn api.WaiterID) {
	if s.placeholders.Len() == 0 { // the search key would be allocated
		return
	}
	if t, had := s.placeholders.Delete(&placeholder{name: name, holder: h, turn: turn}); had {
		s.space.Remove(t.key, (*keyspaceLocks)(s).Next())
	}
}

// Keyspace requests and responses are encoded separately from the commands and results that carry
// them, so that a command is encoded only once and results can be compared with ==.

// AppendKeyspaceRequest appends the encoding of a request, for Command.Body, to dst.
func AppendKeyspaceRequest(dst []byte, r *keyspace.Request) []byte {
	x := codec.Coder[string]{Out: dst}
	codeRequest(&x, r)
	return x.Out
}

// DecodeKeyspaceRequest decodes a complete request. ok is false if it is malformed or exceeds a
// limit.
func DecodeKeyspaceRequest(body string) (r *keyspace.Request, ok bool) {
	r = new(keyspace.Request)
	return r, decodeRequest(body, r)
}

// decodeRequest decodes into r, reusing its slices.
func decodeRequest(body string, r *keyspace.Request) (ok bool) {
	x := codec.Coder[string]{In: body, Reads: true}
	codeRequest(&x, r)
	return !x.Bad && len(x.In) == 0
}

func codeRequest(x *codec.Coder[string], r *keyspace.Request) {
	codec.Number(x, &r.Kind)
	codec.Number(x, &r.By)
	switch r.Kind {
	case keyspace.Transact:
		for i := range codec.Length(x, &r.Txn.If, keyspace.OpsMax) {
			codeCompare(x, &r.Txn.If[i])
		}
		for i := range codec.Length(x, &r.Txn.Then, keyspace.OpsMax) {
			codeOp(x, &r.Txn.Then[i])
		}
		for i := range codec.Length(x, &r.Txn.Else, keyspace.OpsMax) {
			codeOp(x, &r.Txn.Else[i])
		}
	case keyspace.Grant:
		codec.Signed(x, &r.Lease)
		codec.Signed(x, &r.TTL)
	case keyspace.Revoke, keyspace.TimeToLive:
		codec.Signed(x, &r.Lease)
	case keyspace.Renew:
		for i := range codec.Length(x, &r.Renewals, keyspace.RenewalsMax) {
			codec.Fixed(x, &r.Renewals[i].Lease) // the fixed size bounds the renewals per entry: see renewLeases
			codec.Fixed(x, &r.Renewals[i].By)
		}
	default:
		x.Check(false)
	}
}

func codeInterval(x *codec.Coder[string], i *keyspace.Interval) {
	x.Text(&i.Key, keyspace.KeySizeMax)
	x.Text(&i.End, keyspace.KeySizeMax)
}

func codeCompare(x *codec.Coder[string], c *keyspace.Compare) {
	codeInterval(x, &c.Interval)
	codec.Number(x, &c.Field)
	codec.Number(x, &c.Relation)
	if c.Field == keyspace.FieldValue {
		x.Text(&c.Value, keyspace.ValueSizeMax)
	} else {
		codec.Signed(x, &c.Number)
	}
	x.Check(c.Valid())
}

func codeOp(x *codec.Coder[string], o *keyspace.Op) {
	codec.Number(x, &o.Kind)
	codeInterval(x, &o.Interval)
	if o.Kind == keyspace.Get {
		g := &o.Range
		codec.Signed(x, &g.Limit)
		codec.Signed(x, &g.Revision)
		codec.Number(x, &g.Sort)
		codec.Number(x, &g.Order)
		x.Flag(&g.KeysOnly)
		x.Flag(&g.CountOnly)
		codec.Signed(x, &g.ModifiedMin)
		codec.Signed(x, &g.ModifiedMax)
		codec.Signed(x, &g.CreatedMin)
		codec.Signed(x, &g.CreatedMax)
	} else {
		x.Flag(&o.WithPrevious)
		codec.Number(x, &o.Barred)
		codec.Number(x, &o.Own)
	}
	if o.Kind == keyspace.Put {
		x.Text(&o.Value, keyspace.ValueSizeMax)
		codec.Signed(x, &o.Lease)
		x.Flag(&o.KeepValue)
		x.Flag(&o.KeepLease)
	}
	x.Check(o.Valid())
}

func codePair[T string | []byte](x *codec.Coder[T], p *keyspace.Pair) {
	x.Text(&p.Key, keyspace.KeySizeMax)
	x.Text(&p.Value, keyspace.ValueSizeMax)
	codec.Signed(x, &p.Created)
	codec.Signed(x, &p.Modified)
	codec.Signed(x, &p.Version)
	codec.Signed(x, &p.Lease)
	codec.Number(x, &p.Use)
}

// DecodeKeyspaceResponse decodes Result.KeyspaceResponse. The error is ErrCorrupt.
func DecodeKeyspaceResponse(body string) (*keyspace.Response, error) {
	x, a := codec.Coder[string]{In: body, Reads: true}, new(keyspace.Response)
	codeResponse(&x, a)
	if x.Bad || len(x.In) > 0 {
		return nil, api.ErrCorrupt
	}
	return a, nil
}

func codeResponse(x *codec.Coder[string], a *keyspace.Response) {
	codec.Number(x, &a.Code)
	x.Check(a.Code.Valid())
	x.Text(&a.Name, math.MaxInt32)
	codec.Signed(x, &a.Revision)
	x.Flag(&a.Succeeded)
	for i := range codec.Length(x, &a.Results, keyspace.OpsMax) {
		o := &a.Results[i]
		codec.Number(x, &o.Kind)
		x.Flag(&o.More)
		codec.Signed(x, &o.Revision)
		codec.Signed(x, &o.Count)
		for k := range codec.Length(x, &o.Pairs, math.MaxInt32) {
			codePair(x, &o.Pairs[k])
		}
	}
	for i := range codec.Length(x, &a.Leases, keyspace.RenewalsMax) {
		l := &a.Leases[i]
		codec.Signed(x, &l.ID)
		codec.Signed(x, &l.TTL)
		codec.Signed(x, &l.Left)
	}
}
