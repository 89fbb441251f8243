package keyspace

// A transaction that only reads is answered from a View, apart from the log: it costs its own
// client time, and no other. A transaction that writes can only read VisitsMax keys, because all
// clients wait for it.

// pauseSteps is how many keys a View.Read visits between two calls of pause: less than a tenth of a millisecond.
const pauseSteps = 1000

// Reads reports whether the request is a transaction that only reads. View.Read answers it.
func (r *Request) Reads() bool { return r.Kind == Transact && r.Idempotent() }

// Read answers a transaction that only reads. It calls pause after every thousand keys, and ends
// with the error of that.
func (v *View) Read(t *Txn, pause func() error) (r Response, err error) {
	d := v.data // others may read the same View
	d.probes = &probes{pause: func() bool { err = pause(); return err == nil }}
	r = Response{Revision: v.Revision, Succeeded: true}
	for i := range t.If {
		r.Succeeded = r.Succeeded && d.Holds(&t.If[i])
	}
	ops, size := t.Then, 0
	if !r.Succeeded {
		ops = t.Else
	}
	for i := 0; i < len(ops) && err == nil; i++ {
		result, code := d.Get(ops[i].Interval, &ops[i].Range, v.Revision)
		for k := range result.Pairs {
			size += result.Pairs[k].size() + pairOverhead
		}
		if size > ReadSizeMax {
			code = TooLarge
		}
		if code != OK {
			return Response{Code: code, Revision: v.Revision}, err
		}
		r.Results = append(r.Results, result)
	}
	return r, err
}

// HiddenQueue returns a range of the transaction that is in the queue of a lock, if clients that hold or
// await this lock have no keys there yet; else the zero value. Any request about that range through the log
// gives them some.
func (v *View) HiddenQueue(t *Txn) Interval {
	hides := func(i *Interval) bool {
		name := i.queue()
		return name != "" && v.Hides != nil && v.Hides(name)
	}
	for i := range t.If {
		if hides(&t.If[i].Interval) {
			return t.If[i].Interval
		}
	}
	for _, ops := range [][]Op{t.Then, t.Else} {
		for i := range ops {
			if hides(&ops[i].Interval) {
				return ops[i].Interval
			}
		}
	}
	return Interval{}
}

// isFirstVisits is how many keys IsFirst visits, since no entry can be applied meanwhile. The
// length of a queue does not matter for that, only the number of folders in it.
const isFirstVisits = 64

// IsFirst reports whether no key of a queue was created at or before a revision, and how many others there
// are. It is false for other intervals, and for queues in which that takes too long to find out.
func (s *State) IsFirst(last Revision, i Interval) (others int64, first bool) {
	d, r := s.data, Range{Limit: 1, Sort: FieldCreated}
	if !readsQueue(i, &r) {
		return 0, false
	}
	d.probes = nil
	q := d.readQueue(i, &r, isFirstVisits)
	return q.count, q.left >= 0 && (q.matches == 0 || q.first.at > last)
}
