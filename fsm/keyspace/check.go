package keyspace

import (
	"slices"
	"strconv"
)

// pairOverhead is a pair's size in a response, apart from its key and value.
const pairOverhead = 40

// check returns a rejection if the transaction cannot run. It also collects the keys that will join
// a queue.
func (x *execution) check() Response {
	for i := range x.ops {
		if code, name := x.checkOp(&x.ops[i]); code != OK {
			return Response{Code: code, Name: name}
		}
	}
	for _, ops := range [][]Op{x.txn.Then, x.txn.Else} {
		for i := range ops {
			if x.isObstructed(&ops[i]) {
				return Response{Code: Ordinary, Name: ops[i].Key}
			}
		}
	}
	return x.checkSizes()
}

// isObstructed reports whether an operation puts a queue key where a plain key exists. The client
// would not notice that it is not queued: even if the key already exists, it only checks whether
// the key is first.
func (x *execution) isObstructed(o *Op) bool {
	if o.Kind != Put || o.Lease == 0 {
		return false
	}
	old := x.get(o.Key)
	if old == nil || old.Use != Plain {
		return false
	}
	use, name := x.txn.useOf(o)
	if use != Queued {
		return false
	}
	lockable, refusal := x.locks.Check(name)
	return lockable || refusal != OK
}

// visitsTooMany reports whether the transaction would visit more than VisitsMax keys and events.
func (x *execution) visitsTooMany() bool {
	t, left := x.txn, VisitsMax
	if x.visitsAtMost() <= left && !t.comparesValues() {
		return false
	}
	count := func(i Interval, compared int) { // compared is in bytes per value
		x.walk(i, func(p *Pair) bool {
			more := min(len(p.Value), compared) / comparedStep
			x.probes.steps += more
			left -= 1 + more
			return left >= 0
		})
	}
	for i := range t.If {
		count(t.If[i].Interval, len(t.If[i].Value))
	}
	for _, ops := range [][]Op{t.Then, t.Else} {
		for i := range ops {
			compared := 0
			if ops[i].Range.Sort == FieldValue {
				compared = ValueSizeMax
			}
			if o := &ops[i]; x.readsQueue(o) {
				left = x.readQueue(o.Interval, &o.Range, left).left
				continue
			}
			count(ops[i].Interval, compared)
			if ops[i].Range.Revision > 0 {
				left -= x.events.Len()
			}
		}
	}
	return left < 0
}

// readsQueue reports whether an operation reads only the first key of a queue, in a transaction
// that deletes nothing.
func (x *execution) readsQueue(o *Op) bool {
	deletes := func(o Op) bool { return o.Kind == Delete }
	return o.Kind == Get && readsQueue(o.Interval, &o.Range) && !slices.ContainsFunc(x.txn.Then, deletes) &&
		!slices.ContainsFunc(x.txn.Else, deletes)
}

// visitsAtMost returns how many keys and events the transaction would visit if every interval
// covered all keys.
func (x *execution) visitsAtMost() (visits int) {
	count := func(i *Interval, at Revision) {
		visits++
		if i.End != "" {
			visits += x.pairs.Len()
		}
		if at > 0 {
			visits += x.events.Len()
		}
	}
	for i := range x.txn.If {
		count(&x.txn.If[i].Interval, 0)
	}
	for _, ops := range [][]Op{x.txn.Then, x.txn.Else} {
		for i := range ops {
			count(&ops[i].Interval, ops[i].Range.Revision)
		}
	}
	return visits
}

// comparesValues reports whether the transaction might compare large values of many keys.
func (t *Txn) comparesValues() bool {
	sorts := func(o Op) bool { return o.Range.Sort == FieldValue && o.End != "" }
	return slices.ContainsFunc(t.If, func(c Compare) bool { return len(c.Value) >= comparedStep && c.End != "" }) ||
		slices.ContainsFunc(t.Then, sorts) || slices.ContainsFunc(t.Else, sorts)
}

func (x *execution) checkOp(o *Op) (Code, string) {
	switch o.Kind {
	case Get:
		if o.Range.Revision > 0 {
			return x.reaches(o.Range.Revision, x.locks.Latest()), ""
		}
	case Put:
		return x.checkPut(o)
	case Delete:
		var refused *Pair
		x.walk(o.Interval, func(p *Pair) bool {
			if p.Use == Placeholder || x.protects(p, o) {
				refused = p
			}
			x.deletes++
			return refused == nil && x.deletes <= DeletesMax
		})
		switch {
		case refused != nil && refused.Use == Placeholder:
			return ReadOnly, refused.Key
		case refused != nil:
			return Barred, refused.Lock()
		case x.deletes > DeletesMax:
			return Full, "keys that one transaction deletes: " + strconv.Itoa(DeletesMax)
		}
	}
	return OK, ""
}

func (x *execution) checkPut(o *Op) (Code, string) {
	old := x.get(o.Key)
	switch {
	case isPlaceholder(o.Key):
		return ReadOnly, o.Key
	case old != nil && old.Use == Placeholder:
		return ReadOnly, o.Key
	case old == nil && (o.KeepValue || o.KeepLease):
		return KeyNotFound, ""
	case !o.KeepLease && o.Lease != 0 && !x.leaseOf(x.by, o.Lease).isLive():
		return LeaseNotFound, ""
	case old != nil && x.protects(old, o):
		return Barred, old.Lock()
	case old != nil:
		return OK, ""
	}
	use, name := x.txn.useOf(o)
	switch {
	case use == Plain:
		return OK, ""
	case o.bars(name):
		return Barred, name
	}
	lockable, refusal := x.locks.Check(name)
	switch {
	case refusal == Full:
		return Full, "holders and waiters of " + strconv.QuoteToASCII(name)
	case refusal != OK:
		return refusal, name
	case !lockable:
		return OK, ""
	}
	// Two keys created at the same revision would both be first in the queue.
	if slices.ContainsFunc(x.enters, func(e newLockKey) bool { return e.name == name }) {
		return Duplicate, name
	}
	x.enters = append(x.enters, newLockKey{name: name, key: o.Key, use: use})
	return OK, ""
}

// checkSizes checks the size limits of a transaction that writes.
func (x *execution) checkSizes() Response {
	attached := 0
	response := 0
	writes := false
	for i := range x.ops {
		o := &x.ops[i]
		switch {
		case o.Kind == Put:
			if old := x.get(o.Key); old == nil || old.Lease != o.Lease {
				attached++
			}
			writes = true
			if o.Lease != 0 && x.keysOf(o.Lease)+attached > LeasePairsMax {
				return Response{Code: Full, Name: "keys of one lease: " + strconv.Itoa(LeasePairsMax)}
			}
		case o.Kind == Delete:
			writes = true
		}
		response += x.responseMax(o)
	}
	if excess, ok := x.checkQuotas(); !ok {
		return Response{Code: Full, Name: excess.String()}
	}
	if writes && response > ResponseSizeMax && x.responseSize() > ResponseSizeMax {
		return Response{Code: TooLarge}
	}
	return Response{}
}

// responseMax returns an upper bound on an operation's response size, whatever the state.
func (x *execution) responseMax(o *Op) int {
	switch {
	case o.Kind != Get && !o.WithPrevious, o.Kind == Get && o.Range.CountOnly:
		return 0
	case o.End == "" || o.Kind == Get && o.Range.Limit == 1:
		return KeySizeMax + ValueSizeMax + pairOverhead
	default:
		return ResponseSizeMax + 1
	}
}

// responseSize returns a tight upper bound on the size of all operations' responses.
func (x *execution) responseSize() (size int) {
	for i := range x.ops {
		o := &x.ops[i]
		if x.responseMax(o) == 0 {
			continue
		}
		largest, all := 0, 0
		add := func(n int) { largest, all = max(largest, n+pairOverhead), all+n+pairOverhead }
		if x.readsQueue(o) {
			if q := x.readQueue(o.Interval, &o.Range, VisitsMax); q.matches > 0 {
				add(x.get(q.first.key).size())
			}
		} else {
			x.walk(o.Interval, func(p *Pair) bool {
				add(p.size())
				return true
			})
		}
		for k := range x.ops { // it can read an earlier put of this transaction
			if put := &x.ops[k]; put.Kind == Put && o.Has(put.Key) {
				add(len(put.Key) + len(put.Value))
			}
		}
		if o.Kind == Get && o.Range.Limit == 1 {
			all = largest
		}
		size += all
	}
	return size
}
