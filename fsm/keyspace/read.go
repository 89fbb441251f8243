package keyspace

// A read-only transaction runs on a View, outside the log, so it delays only its own client. A
// transaction that writes can read only VisitsMax keys, because every client waits for it.

// pauseSteps is how many keys View.Read visits between calls to pause: less than 0.1 ms of work.
const pauseSteps = 1000

// Reads reports whether the request is a read-only transaction, which View.Read can run.
func (r *Request) Reads() bool { return r.Kind == Transact && r.Idempotent() }

// Read runs a read-only transaction. It calls pause after every thousand keys, and stops if that
// returns an error.
func (v *View) Read(t *Txn, pause func() error) (r Response, err error) {
	d := v.data // other goroutines might read the same View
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

// HiddenQueue returns a range in the transaction that covers a lock's queue whose holders and
// waiters have no placeholders yet, or the zero value. Any logged request for that range creates
// them.
func (v *View) HiddenQueue(t *Txn) Interval {
	hides := func(i *Interval) bool {
		name := i.listedQueue()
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

// isFirstVisits bounds the keys that IsFirst visits while it blocks Apply. The cost depends on the
// number of folders in a queue, not on its length.
const isFirstVisits = 64

// IsFirst reports whether no key in a queue was created at or before a revision, and how many keys
// the queue has. It reports false if the interval is not a queue, or the check would take too long.
func (s *State) IsFirst(last Revision, i Interval) (others int64, first bool) {
	d, r := s.data, Range{Limit: 1, Sort: FieldCreated}
	if !readsQueue(i, &r) {
		return 0, false
	}
	d.probes = nil
	q := d.readQueue(i, &r, isFirstVisits)
	return q.count, q.left >= 0 && (q.matches == 0 || q.first.at > last)
}
