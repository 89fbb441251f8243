package keyspace

import (
	"github.com/google/btree"

	"github.com/lockd-io/lockd/fsm/quota"
)

// Locks is the lock machine, as far as the keyspace needs it.
type Locks interface {
	// Next returns a new revision, Latest the last one.
	Next() Revision
	Latest() Revision
	// Check tells whether a key can be a place in the queue of a name, and why a request for it is refused.
	Check(name string) (lockable bool, refusal Code)
	// Enter puts a new key into the queue of a name. If it is granted the lock at once, its revision is also its
	// token, unless another key of the transaction has that. Leave takes it out: it no longer holds the lock, or
	// waits for it.
	Enter(name, key string, created Revision, another bool)
	Leave(name, key string)
	// ShowQueue has everybody who holds or waits for a name have a key below NAME/, and ShowHeld has the
	// name itself exist as a key while the lock is in use. Both call State.AddPlaceholder.
	// ShowQueue returns how many keys that are; if more than most, it makes none.
	ShowQueue(name string, most int) (keys int)
	ShowHeld(name string)
}

// State is the keyspace. Only one goroutine may use it at a time; others can read a View.
type State struct {
	data
	due   *btree.BTreeG[deadline] // derived
	large map[LeaseID]int         // derived: number of keys of each lease that has more than a few

	quotas *quota.Table
	// Asking is the identity that the next request is counted for; nil is the reserved one.
	Asking *quota.Identity

	changes []*Event // since the last Reset; not part of the state
}

// data is what a View has, too. All elements are immutable.
type data struct {
	pairs    *btree.BTreeG[*Pair]  // by key
	attached *btree.BTreeG[*Pair]  // those with a lease, by lease and key
	leases   *btree.BTreeG[*Lease] // by id
	events   *btree.BTreeG[*Event] // by revision and order
	created  *btree.BTreeG[creation]

	Header
	eventBytes int

	probes *probes // nil in a View, which many can read at once
}

// probes are reused as search keys, so that a look-up does not allocate. There is no walk within a walk.
type probes struct {
	key, from, to Pair
	lease         Lease

	steps int         // keys and events that were visited
	pause func() bool // of View.Read; else nil
}

// own returns the probes of a State, or new ones.
func (d *data) own() *probes {
	if d.probes == nil {
		return new(probes)
	}
	return d.probes
}

const treeDegree = 32

// New returns an empty keyspace.
func New() *State { return NewWith(quota.New(nil)) }

// NewWith returns an empty keyspace that counts what belongs to each identity in a table.
func NewWith(quotas *quota.Table) *State {
	return &State{
		quotas: quotas,
		data: data{
			pairs: btree.NewG(treeDegree, func(a, b *Pair) bool { return a.Key < b.Key }),
			attached: btree.NewG(treeDegree, func(a, b *Pair) bool {
				return a.Lease < b.Lease || a.Lease == b.Lease && a.Key < b.Key
			}),
			leases: btree.NewG(treeDegree, func(a, b *Lease) bool { return a.ID < b.ID }),
			events: btree.NewG(treeDegree, func(a, b *Event) bool {
				return a.Revision < b.Revision || a.Revision == b.Revision && a.Order < b.Order
			}),
			created: btree.NewG(treeDegree, creation.before),
			probes:  new(probes),
		},
		due: btree.NewG(treeDegree, deadline.before), large: make(map[LeaseID]int),
	}
}

// Unused tells whether the keyspace is as New returns it.
func (s *State) Unused() bool {
	return s.pairs.Len() == 0 && s.leases.Len() == 0 && s.events.Len() == 0 && s.Header == Header{}
}

// Sizes are the numbers of keys and of leases.
func (s *State) Sizes() (pairs, leases int) { return s.pairs.Len(), s.leases.Len() }

// Count calls count with what belongs to each identity.
func (s *State) Count(count func(i *quota.Identity, r quota.Resource, n int)) {
	for p := range s.pairs.Ascend {
		count(p.Owner, quota.Pairs, 1)
		count(p.Owner, quota.PairBytes, p.size())
	}
	for l := range s.leases.Ascend {
		count(l.Owner, quota.Leases, 1)
	}
}

// charge counts a pair that now belongs to its owner (1), or no longer does (-1).
func (s *State) charge(p *Pair, times int) {
	s.quotas.Add(p.Owner, quota.Pairs, times)
	s.quotas.Add(p.Owner, quota.PairBytes, times*p.size())
}

// Do runs a request at a machine time, in nanoseconds.
func (s *State) Do(r *Request, now int64, locks Locks) Response {
	var answer Response
	switch r.Kind {
	case Transact:
		answer = s.transact(r, locks)
	case Grant:
		answer = s.grant(r, now, locks)
	case Revoke:
		answer = s.revoke(r.By, r.Lease, locks)
	case Renew:
		answer = s.renew(r.Renewals, now)
	case TimeToLive:
		answer.Leases = []LeaseView{s.look(r.Lease, now)}
	}
	if answer.Revision == 0 {
		answer.Revision = locks.Latest()
	}
	return answer
}

// Steps is how many keys and events were visited since the last call; each changed key is ten.
func (s *State) Steps() int {
	steps := s.probes.steps
	s.probes.steps = 0
	return steps
}

// changeSteps is what a changed key costs, compared with one that is visited.
const changeSteps = 10

// Pair returns a key with its value; nil if there is none.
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

// few is how many keys of a lease are counted each time.
const few = 8

// keysOf is the number of keys that a lease has.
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

// count notes that a lease has got one more key, or one less.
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
