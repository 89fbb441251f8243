package keyspace

import "slices"

// A Revision numbers a change, and the state after it. See the package comment.
type Revision int64

// A LeaseID identifies a lease. 0 means none.
type LeaseID int64

// An Identity is the hashed name of the client, or group of clients, that owns a lease. 0 means
// none.
type Identity uint64

// A Pair is a key and its value. It is immutable: a new value is a new Pair.
type Pair struct {
	Key, Value string
	Created    Revision // when the key was created
	Modified   Revision // when it got this value
	Version    int64    // number of values since it was created, from 1
	Lease      LeaseID
	Use        Use
	Owner      *Owner // charged for the value
}

// A Use is a key's role in locking.
type Use uint8

const (
	// Plain is any key that is not a lock.
	Plain Use = iota
	// Queued is a key NAME/ID, which holds or waits for the lock NAME.
	Queued
	// Single holds the lock of its own name.
	Single
	// Placeholder stands for a holder or a waiter that has no key of its own. Requests cannot
	// change it.
	Placeholder
	useEnd
)

// Size returns the approximate size of the response's pairs, in bytes.
func (r *Response) Size() (size int) {
	for i := range r.Results {
		for k := range r.Results[i].Pairs {
			size += r.Results[i].Pairs[k].size() + pairOverhead
		}
	}
	return size
}

func (p *Pair) size() int { return len(p.Key) + len(p.Value) }

// A Request is one keyspace request. Kind determines which fields are used.
type Request struct {
	Kind Kind
	// By owns the new lease of a Grant. Revoke and Transact see only this identity's leases, or all
	// if it is 0.
	By       Identity
	Txn      Txn       // Transact
	Lease    LeaseID   // Grant (0 generates an ID), Revoke, TimeToLive
	TTL      int64     // Grant: seconds
	Renewals []Renewal // Renew
}

// A Renewal is one lease in a Renew, which can batch many clients' leases. By is as in Request.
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
	Grant           // creates a lease
	Revoke          // ends a lease, and deletes its keys
	Renew           // restores the full TTL of leases
	TimeToLive      // returns a lease's remaining TTL
)

// A Txn runs Then if all comparisons hold, otherwise Else.
type Txn struct {
	If         []Compare
	Then, Else []Op
}

// An Interval is the key range [Key, End). If End is "", it is the single key Key. If End is
// ToTheEnd, it has no upper bound.
type Interval struct{ Key, End string }

// A Compare is true if it holds for every key in an interval or, if the interval is empty, for a
// key whose numbers are all 0.
type Compare struct {
	Interval
	Field    Field
	Relation Relation
	Value    string // FieldValue
	Number   int64  // all others
}

// A Field is a field of a Pair. The values are etcd's sort targets. FieldKey cannot be compared.
type Field uint8

// The fields.
const (
	FieldKey Field = iota
	FieldVersion
	FieldCreated
	FieldModified
	FieldValue
	FieldLease // cannot be sorted by
	fieldEnd
)

// A Relation compares a field with a given value. The values are etcd's.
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
	Interval // a put uses only Key
	Kind     OpKind

	Value        string // Put
	Lease        LeaseID
	KeepValue    bool // a put that only changes the lease
	KeepLease    bool // a put that only changes the value
	WithPrevious bool // Put, Delete: return the previous pairs

	// Barred, for Put and Delete, is the length of a prefix of Key that names a lock to which the
	// sender has no right. The request is rejected if it would create or change one of that lock's
	// keys. 0 means none.
	Barred int
	// Own, for Put and Delete, restricts the sender to its own lock keys for locks whose names are
	// at most this long: see execution.owns. 0 means no restriction.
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

// A Range holds the options of a Get.
type Range struct {
	Limit     int64    // maximum number of pairs; 0 or less means all
	Revision  Revision // read as of this revision; 0 or less means now
	Sort      Field
	Order     Order
	KeysOnly  bool
	CountOnly bool

	ModifiedMin, ModifiedMax, CreatedMin, CreatedMax Revision // 0 means unbounded
}

// An Order is the sort order of a Get. The values are etcd's.
type Order uint8

// The orders.
const (
	Unsorted Order = iota // by key; means Ascending if another field is given
	Ascending
	Descending
	orderEnd
)

// A Response is the result of a Request.
type Response struct {
	Code Code
	Name string // the subject of Code
	// Revision is the revision of the request's writes, or the latest one if it wrote nothing.
	Revision  Revision
	Succeeded bool        // Transact: Then was run
	Results   []Result    // Transact: one for each operation
	Leases    []LeaseView // Grant, TimeToLive, Renew: in request order; TTL is 0 if not found
}

// A Result is the result of one operation.
type Result struct {
	Kind     OpKind
	Revision Revision // at which it ran
	Pairs    []Pair   // Get: the matches; otherwise the previous pairs, if requested
	Count    int64    // Get: keys in the interval, including omitted ones; Delete: keys deleted
	More     bool     // Get: Limit omitted some pairs
}

// A LeaseView is a lease at the time of a request.
type LeaseView struct {
	ID   LeaseID
	TTL  int64 // in seconds; 0 if there is no such lease
	Left int64 // whole seconds until it expires
}

// Valid reports whether the comparison is well formed.
func (c *Compare) Valid() bool {
	return c.Key != "" && c.Field > FieldKey && c.Field < fieldEnd && c.Relation < relationEnd
}

// Valid reports whether the operation is well formed.
func (o *Op) Valid() bool {
	return o.Key != "" && o.Kind > 0 && o.Kind < opEnd && o.Range.Sort < FieldLease && o.Range.Order < orderEnd &&
		o.Barred >= 0 && o.Barred < len(o.Key) && o.Own >= 0 && o.Own <= len(o.Key) && (o.Barred == 0 && o.Own == 0 ||
		o.Kind != Get) && (o.Kind != Put || o.End == "") && !(o.KeepValue && o.Value != "") && !(o.KeepLease && o.Lease != 0)
}

// bars reports whether the sender has no right to a lock.
func (o *Op) bars(lock string) bool { return o.Barred > 0 && o.Key[:o.Barred] == lock }

// protects reports whether p is a lock key that the operation has no right to change.
func (x *execution) protects(p *Pair, o *Op) bool {
	lock := p.Lock()
	return o.bars(lock) || lock != "" && len(lock) <= o.Own && !x.owns(p)
}

// owns reports whether a lock key is the sender's. A client that may revoke its lease may also
// delete it. A key without a lease belongs to the identity that wrote it.
func (x *execution) owns(p *Pair) bool {
	if p.Lease != 0 {
		return x.leaseOf(x.by, p.Lease) != nil
	}
	return p.Owner == x.Asking
}

// Keeps reports whether the request renews or frees what a client holds, and so must succeed even
// under overload.
func (r *Request) Keeps() bool {
	deletes := func(o Op) bool { return o.Kind == Delete }
	return r.Kind == Renew || r.Kind == Revoke || slices.ContainsFunc(r.Txn.Then, deletes)
}

// Idempotent reports whether the request can safely run twice. A second delete, for example, could
// remove a key that another client created after the first.
func (r *Request) Idempotent() bool {
	writes := func(o Op) bool { return o.Kind != Get }
	switch r.Kind {
	case Transact:
		return !slices.ContainsFunc(r.Txn.Then, writes) && !slices.ContainsFunc(r.Txn.Else, writes)
	case Grant:
		return r.Lease == 0 // the first lease just expires
	default:
		return r.Kind != Revoke
	}
}
