package keyspace

import (
	"slices"
	"strconv"
)

// pairOverhead is what a pair takes in an answer besides its key and value.
const pairOverhead = 40

// check tells whether the transaction can be run, and otherwise what is in its way. It finds the keys that
// enter a queue.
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

// isObstructed tells whether an operation puts a place in a queue where there is an ordinary key. Its client would not
// notice that it has no place: also if the key exists already, it only looks whether that is the first in the queue.
func (x *execution) isObstructed(o *Op) bool {
	if o.Kind != Put || o.Lease == 0 {
		return false
	}
	old := x.get(o.Key)
	if old == nil || old.Use != Plain {
		return false
	}
	use, name := x.use(o)
	if use != Queued {
		return false
	}
	lockable, refusal := x.locks.Check(name)
	return lockable || refusal != OK
}

// visitsTooMany tells whether the transaction would visit more keys and events than VisitsMax.
func (x *execution) visitsTooMany() bool {
	t, left := x.txn, VisitsMax
	if x.visitsAtMost() <= left && !t.comparesValues() {
		return false
	}
	count := func(i Interval, compared int) { // so many bytes of each value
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
			if count(ops[i].Interval, compared); ops[i].Range.Revision > 0 {
				left -= x.events.Len()
			}
		}
	}
	return left < 0
}

// readsQueue reports whether an operation only reads the first key of a queue, as it is now or as the
// transaction puts it.
func (x *execution) readsQueue(o *Op) bool {
	deletes := func(o Op) bool { return o.Kind == Delete }
	return o.Kind == Get && readsQueue(o.Interval, &o.Range) && !slices.ContainsFunc(x.txn.Then, deletes) && !slices.ContainsFunc(x.txn.Else, deletes)
}

// visitsAtMost is how many keys and events the transaction would visit if each interval had all keys.
func (x *execution) visitsAtMost() (visits int) {
	count := func(i *Interval, at Revision) {
		if visits++; i.End != "" {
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

// comparesValues reports whether the transaction may compare large values of many keys.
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
	case !o.KeepLease && o.Lease != 0 && x.leaseOf(x.by, o.Lease) == nil:
		return LeaseNotFound, ""
	case old != nil && x.protects(old, o):
		return Barred, old.Lock()
	case old != nil:
		return OK, ""
	}
	use, name := x.use(o)
	switch {
	case use == Plain:
		return OK, ""
	case o.bars(name):
		return Barred, name
	}
	switch lockable, refusal := x.locks.Check(name); {
	case refusal == Full:
		return Full, "holders and waiters of " + strconv.Quote(name)
	case refusal != OK:
		return refusal, name
	case !lockable:
		return OK, ""
	}
	// Two keys of one revision would both be the first in the queue.
	if slices.ContainsFunc(x.enters, func(e entry) bool { return e.name == name }) {
		return Duplicate, name
	}
	x.enters = append(x.enters, entry{name: name, key: o.Key, use: use})
	return OK, ""
}

// checkSizes checks the limits of a transaction that changes something.
func (x *execution) checkSizes() Response {
	attached, answer, writes := 0, 0, false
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
		answer += x.answerMax(o)
	}
	if excess, ok := x.checkQuotas(); !ok {
		return Response{Code: Full, Name: excess.String()}
	}
	if writes && answer > ResponseSizeMax && x.answerSize() > ResponseSizeMax {
		return Response{Code: TooLarge}
	}
	return Response{}
}

// answerMax is more than an operation can answer, whatever is there.
func (x *execution) answerMax(o *Op) int {
	switch {
	case o.Kind != Get && !o.WithPrevious, o.Kind == Get && o.Range.CountOnly:
		return 0
	case o.End == "" || o.Kind == Get && o.Range.Limit == 1:
		return KeySizeMax + ValueSizeMax + pairOverhead
	default:
		return ResponseSizeMax + 1
	}
}

// answerSize is the size of what all operations answer, or somewhat more.
func (x *execution) answerSize() (size int) {
	for i := range x.ops {
		o := &x.ops[i]
		if x.answerMax(o) == 0 {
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
		for k := range x.ops { // it may read what was written before it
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
