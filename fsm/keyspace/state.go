package keyspace

import (
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// Locks is the keyspace's interface to the lock table.
type Locks interface {
	// Next allocates a revision, and Latest returns the last one.
	Next() Revision
	Latest() Revision
	// Check reports whether a key can join a name's queue, or why a request for it is rejected.
	Check(name string) (lockable bool, refusal Code)
	// Enter adds a new key to a name's queue. If the key gets the lock immediately, its revision is
	// also its token, unless another key in the transaction has taken that. Leave ends the key's
	// hold or wait.
	Enter(name, key string, created Revision, another bool)
	Leave(name, key string)
	// ShowQueue gives every holder and waiter of a name a key under NAME/. It returns how many that
	// takes, and creates none if that exceeds most. ShowHeld makes the name itself exist as a key
	// while the lock is in use. Both call State.AddPlaceholder.
	ShowQueue(name string, most int) (keys int)
	ShowHeld(name string)
}

// State is the keyspace. It is not safe for concurrent use; other goroutines read a View.
type State struct {
	data
	due   ordered.Tree[deadline] // derived
	large map[LeaseID]int        // derived: the key count of each lease with more than a few

	quotas *Quotas
	// Asking is the identity charged for the next request; nil is the reserved one.
	Asking *Owner

	changes []*Event // since the last Reset; not part of the state
}

// data is the part of a State that a View shares. All elements are immutable.
type data struct {
	pairs    ordered.Tree[*Pair]  // by key
	attached ordered.Tree[*Pair]  // those with a lease, by lease and key
	leases   ordered.Tree[*Lease] // by ID
	events   ordered.Tree[*Event] // by revision and order
	created  ordered.Tree[creation]

	Header
	eventBytes int

	probes *probes // nil in a View, which has concurrent readers
}

// probes are reusable search keys, so that a lookup does not allocate. Walks must not nest.
type probes struct {
	key, from, to Pair
	lease         Lease

	steps int         // keys and events visited
	pause func() bool // set by View.Read
}

// own returns the probes of a State, or new ones.
func (d *data) own() *probes {
	if d.probes == nil {
		return new(probes)
	}
	return d.probes
}

// New returns an empty keyspace.
func New() *State { return NewWith(quota.New()) }

// NewWith returns an empty keyspace that charges identities in the given table.
func NewWith(quotas *Quotas) *State {
	return &State{
		quotas: quotas,
		data: data{
			pairs: ordered.New(func(a, b *Pair) bool { return a.Key < b.Key }),
			attached: ordered.New(func(a, b *Pair) bool {
				return a.Lease < b.Lease || a.Lease == b.Lease && a.Key < b.Key
			}),
			leases: ordered.New(func(a, b *Lease) bool { return a.ID < b.ID }),
			events: ordered.New(func(a, b *Event) bool {
				return a.Revision < b.Revision || a.Revision == b.Revision && a.Order < b.Order
			}),
			created: ordered.New(creation.before),
			probes:  new(probes),
		},
		due: ordered.New(deadline.before), large: make(map[LeaseID]int),
	}
}

// Unused reports whether the keyspace is still in its initial state.
func (s *State) Unused() bool {
	return s.pairs.Len() == 0 && s.leases.Len() == 0 && s.events.Len() == 0 && s.Header == Header{}
}

// Sizes returns the numbers of keys and leases.
func (s *State) Sizes() (pairs, leases int) { return s.pairs.Len(), s.leases.Len() }

// Count calls count with each identity's usage.
func (s *State) Count(count func(i *Owner, r Resource, n int)) {
	for p := range s.pairs.Ascend {
		count(p.Owner, quota.Pairs, 1)
		count(p.Owner, quota.PairBytes, p.size())
	}
	for l := range s.leases.Ascend {
		count(l.Owner, quota.Leases, 1)
	}
}

// charge adds a pair to its owner's usage (times is 1) or removes it (-1).
func (s *State) charge(p *Pair, times int) {
	s.quotas.Add(p.Owner, quota.Pairs, times)
	s.quotas.Add(p.Owner, quota.PairBytes, times*p.size())
}

// Do runs a request at a machine time, in nanoseconds.
func (s *State) Do(r *Request, now int64, locks Locks) Response {
	var response Response
	switch r.Kind {
	case Transact:
		response = s.transact(r, locks)
	case Grant:
		response = s.grant(r, now, locks)
	case Revoke:
		response = s.revoke(r.By, r.Lease, locks)
	case Renew:
		response = s.renew(r.Renewals, now)
	case TimeToLive:
		response.Leases = []LeaseView{s.timeToLive(r.Lease, now)}
	}
	if response.Revision == 0 {
		response.Revision = locks.Latest()
	}
	return response
}

// Steps returns the cost since the last call: one per key or event visited, and ten per key
// changed.
func (s *State) Steps() int {
	steps := s.probes.steps
	s.probes.steps = 0
	return steps
}

// changeSteps is the cost of changing a key, relative to visiting one.
const changeSteps = 10

// Pair returns a key and its value, or nil.
func (s *State) Pair(key string) *Pair { return s.get(key) }

func (d *data) get(key string) *Pair {
	probe := &d.own().key
	probe.Key = key
	p, _ := d.pairs.Get(probe)
	return p
}

// put adds a pair, which replaces old unless that is nil.
func (s *State) put(p, old *Pair) {
	s.probes.steps += changeSteps
	s.pairs.ReplaceOrInsert(p)
	s.charge(p, 1)
	if old != nil {
		s.charge(old, -1)
		s.detach(old)
	} else {
		s.noteCreation(p, 1)
	}
	s.attach(p)
	s.note(&Event{Revision: p.Modified, Pair: p, Before: old})
}

// remove deletes a pair.
func (s *State) remove(p *Pair, at Revision) {
	s.probes.steps += changeSteps
	s.pairs.Delete(p)
	s.noteCreation(p, -1)
	s.charge(p, -1)
	s.detach(p)
	s.note(&Event{Revision: at, Before: p})
}

func (s *State) attach(p *Pair) {
	if p.Lease != 0 {
		s.attached.ReplaceOrInsert(p)
		s.count(p.Lease, 1)
	}
}

// few is the most keys per lease that are counted on demand rather than cached.
const few = 8

// keysOf returns the number of keys attached to a lease.
func (s *State) keysOf(id LeaseID) int {
	if n := s.large[id]; n > 0 {
		return n
	}
	n := 0
	s.walkLease(id, func(*Pair) bool {
		n++
		return true
	})
	return n
}

// count records that a lease has gained or lost a key.
func (s *State) count(id LeaseID, change int) {
	switch n := s.large[id]; {
	case n > 0 && n+change > few:
		s.large[id] = n + change
	case n > 0:
		delete(s.large, id)
	case change > 0:
		if n := s.keysOf(id); n > few {
			s.large[id] = n
		}
	}
}

func (s *State) detach(p *Pair) {
	if p.Lease == 0 {
		return
	}
	s.attached.Delete(p)
	s.count(p.Lease, -1)
}
