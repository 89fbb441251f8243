package keyspace

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/quota"
)

// A Revision numbers a change, and what is read after it. See the package comment.
type Revision int64

// A LeaseID identifies a lease. 0 is none.
type LeaseID int64

// An Identity stands for a client, or a group of them, as the owner of leases: a hash of its name. 0 is nobody.
type Identity uint64

// A Pair is a key with its value. It does not change: a later value is another Pair.
type Pair struct {
	Key, Value string
	Created    Revision // when the key was made
	Modified   Revision // when it got this value
	Version    int64    // number of values since it was made, from 1
	Lease      LeaseID
	Use        Use
	Owner      *quota.Identity // that has written the value
}

// A Use tells what a key is to the lock machine.
type Use uint8

const (
	// Plain is any key that is not a lock.
	Plain Use = iota
	// Queued is a place in the queue of the lock that the key's name begins with: NAME/ID.
	Queued
	// Single holds the lock of its own name.
	Single
	// Placeholder stands for a holder or a waiter that has no key of its own. Requests cannot change it.
	Placeholder
	useEnd
)

// Size is how many bytes the pairs of the response have, about.
func (r *Response) Size() (size int) {
	for i := range r.Results {
		for k := range r.Results[i].Pairs {
			size += r.Results[i].Pairs[k].size() + pairOverhead
		}
	}
	return size
}

func (p *Pair) size() int { return len(p.Key) + len(p.Value) }

// A Request is one request to the keyspace; Kind says which fields it has.
type Request struct {
	Kind Kind
	// By is whose the new lease is, for Grant. Revoke and Transact only find the leases of this identity, or all if it is 0.
	By       Identity
	Txn      Txn       // Transact
	Lease    LeaseID   // Grant (0 has the keyspace choose), Revoke, Look
	TTL      int64     // Grant: seconds
	Renewals []Renewal // Renew
}

// A Renewal is one lease of a Renew. By is as in Request: the leases can be of many clients.
type Renewal struct {
	Lease LeaseID
	By    Identity
}

// A Kind is the kind of a request.
type Kind uint8

// The kinds of requests.
const (
	_          Kind = iota
	Transact        // reads and writes
	Grant           // makes a lease
	Revoke          // ends a lease, and deletes its keys
	Renew           // gives leases their full TTL again
	TimeToLive      // tells how long a lease lives
)

// A Txn runs Then if all comparisons hold, otherwise Else.
type Txn struct {
	If         []Compare
	Then, Else []Op
}

// An Interval is one key if End is "". If End is ToTheEnd, it is Key and all greater ones, else those
// from Key to before End.
type Interval struct{ Key, End string }

// A Compare is true if it is for each key of an interval, or, if there is none, for a key whose numbers are all 0.
type Compare struct {
	Interval
	Field    Field
	Relation Relation
	Value    string // FieldValue
	Number   int64  // all others
}

// A Field is a field of a Pair. The numbers are those by which etcd sorts; FieldKey is not compared.
type Field uint8

// The fields.
const (
	FieldKey Field = iota
	FieldVersion
	FieldCreated
	FieldModified
	FieldValue
	FieldLease // is not sorted by
	fieldEnd
)

// A Relation is that of a field to a given value. The numbers are etcd's.
type Relation uint8

// The relations.
const (
	Equal Relation = iota
	Greater
	Less
	NotEqual
	relationEnd
)

// An Op is one operation of a transaction.
type Op struct {
	Interval // of a put only the Key
	Kind     OpKind

	Value        string // Put
	Lease        LeaseID
	KeepValue    bool // a put that only changes the lease
	KeepLease    bool // a put that only changes the value
	WithPrevious bool // Put, Delete: answer with the pairs that were there before

	// Barred is for Put and Delete. The first so many bytes of Key are the name of a lock that the sender has no right to: the
	// request is refused if it would change a place in that queue, or make one. 0 is none.
	Barred int
	// Own is for Put and Delete. Of locks whose names have at most so many bytes, the sender may change only
	// places of its own: see State.owns. 0 is none.
	Own int

	Range Range
}

// An OpKind is the kind of an Op.
type OpKind uint8

// The kinds of operations.
const (
	_ OpKind = iota
	Get
	Put
	Delete
	opEnd
)

// A Range says what a Get answers.
type Range struct {
	Limit     int64    // pairs at most; 0 or less is all
	Revision  Revision // as of then; 0 or less is now
	Sort      Field
	Order     Order
	KeysOnly  bool
	CountOnly bool

	ModifiedMin, ModifiedMax, CreatedMin, CreatedMax Revision // 0 is no bound
}

// An Order is that of a Get's answer. The numbers are etcd's.
type Order uint8

// The orders.
const (
	Unsorted Order = iota // by key; if another field is given, Ascending
	Ascending
	Descending
	orderEnd
)

// A Response answers a Request.
type Response struct {
	Code Code
	Name string // what Code is about
	// Revision is that of the request's own changes, or the latest one if it made none.
	Revision  Revision
	Succeeded bool        // Transact: Then was run
	Results   []Result    // Transact: one for each operation
	Leases    []LeaseView // Grant, Look, Renew: in the order of the request; TTL is 0 if there is none
}

// A Result answers one operation.
type Result struct {
	Kind     OpKind
	Revision Revision // at which it was done
	Pairs    []Pair   // Get: what was found; else what was there before, if asked for
	Count    int64    // Get: keys of the interval, also those that were left out; Delete: deleted keys
	More     bool     // Get: Limit has left out some
}

// A LeaseView is a lease at the time of a request.
type LeaseView struct {
	ID   LeaseID
	TTL  int64 // in seconds; 0 if there is no such lease
	Left int64 // whole seconds until its end
}

// Valid tells whether the comparison can be made.
func (c *Compare) Valid() bool {
	return c.Key != "" && c.Field > FieldKey && c.Field < fieldEnd && c.Relation < relationEnd
}

// Valid tells whether the operation can be done.
func (o *Op) Valid() bool {
	return o.Key != "" && o.Kind > 0 && o.Kind < opEnd && o.Range.Sort < FieldLease && o.Range.Order < orderEnd &&
		o.Barred >= 0 && o.Barred < len(o.Key) && o.Own >= 0 && o.Own <= len(o.Key) && (o.Barred == 0 && o.Own == 0 || o.Kind != Get) && (o.Kind != Put || o.End == "") && !(o.KeepValue && o.Value != "") && !(o.KeepLease && o.Lease != 0)
}

// bars tells whether the sender may not change a lock; "" is none.
func (o *Op) bars(lock string) bool { return o.Barred > 0 && o.Key[:o.Barred] == lock }

// protects reports whether an operation may not change a key because that is another identity's place in the
// queue of a lock.
func (x *execution) protects(p *Pair, o *Op) bool {
	lock := p.Lock()
	return o.bars(lock) || lock != "" && len(lock) <= o.Own && !x.owns(p)
}

// owns reports whether a place is the sender's: a client that may end its lease may end it, too. Without a
// lease, it belongs to the identity that has written it.
func (x *execution) owns(p *Pair) bool {
	if p.Lease != 0 {
		return x.leaseOf(x.by, p.Lease) != nil
	}
	return p.Owner == x.Asking
}

// Keeps tells whether the request keeps or frees what a client has, so that it must succeed also under
// overload.
func (r *Request) Keeps() bool {
	deletes := func(o Op) bool { return o.Kind == Delete }
	return r.Kind == Renew || r.Kind == Revoke || slices.ContainsFunc(r.Txn.Then, deletes)
}

// Idempotent tells whether the request may be executed twice. A second delete, for example, could delete what
// another client has made after the first.
func (r *Request) Idempotent() bool {
	writes := func(o Op) bool { return o.Kind != Get }
	switch r.Kind {
	case Transact:
		return !slices.ContainsFunc(r.Txn.Then, writes) && !slices.ContainsFunc(r.Txn.Else, writes)
	case Grant:
		return r.Lease == 0 // the first one ends by itself
	default:
		return r.Kind != Revoke
	}
}

// Widest is an interval of the transaction that can have many keys; the zero value if there is none.
func (t *Txn) Widest() (i Interval) {
	for k := range t.If {
		if t.If[k].End != "" {
			return t.If[k].Interval
		}
	}
	for _, ops := range [][]Op{t.Then, t.Else} {
		for k := range ops {
			if ops[k].End != "" {
				return ops[k].Interval
			}
		}
	}
	return Interval{}
}
