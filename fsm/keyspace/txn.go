package keyspace

import (
	"cmp"
	"strconv"
)

// An execution is a running transaction.
type execution struct {
	*State
	txn   *Txn
	by    Identity // whose leases it sees
	ops   []Op     // Then or Else
	locks Locks
	at    Revision // of its writes; 0 before the first

	deletes int // keys to delete, counted so far
	// takes reports whether the transaction's identity has room to be charged for other identities'
	// values that it overwrites without growing them.
	takes bool

	// The lock table learns of these keys after all operations, so that its placeholder changes get
	// later revisions.
	enters []newLockKey
	leaves []*Pair
}

// transact runs a transaction, or rejects it without effect.
func (s *State) transact(asked *Request, locks Locks) Response {
	t := &asked.Txn
	s.probes.steps += 4 * (len(t.Then) + len(t.Else)) // the duplicate check
	x := &execution{State: s, txn: t, by: asked.By, locks: locks}
	if key := cmp.Or(DuplicateKey(t.Then), DuplicateKey(t.Else)); key != "" {
		return Response{Code: Duplicate, Name: key}
	}
	if x.visitsTooMany() {
		return Response{Code: TooLarge}
	}
	if name := x.showLocks(); name != "" {
		return Response{
			Code: Full, Name: "holders and waiters of " + strconv.QuoteToASCII(name) + " that need a key each: " +
				strconv.Itoa(ShownMax),
		}
	}
	r := Response{Succeeded: true}
	for i := range t.If {
		r.Succeeded = r.Succeeded && s.Holds(&t.If[i])
	}
	x.ops = t.Then
	if !r.Succeeded {
		x.ops = t.Else
	}
	if refusal := x.check(); refusal.Code != OK {
		return refusal
	}
	r.Results = x.runAll()
	if x.at == 0 && r.Size() > ResponseSizeMax { // a writing transaction was measured in advance
		return Response{Code: TooLarge}
	}
	r.Revision = x.at
	for _, p := range x.leaves {
		p.leaveLock(locks)
	}
	for i, e := range x.enters {
		locks.Enter(e.name, e.key, x.at, i > 0)
	}
	return r
}

// DuplicateKey returns a key that the operations put twice, or put and delete, or "". A key can
// change only once per revision.
func DuplicateKey(ops []Op) string {
	for i := range ops {
		for k := range ops {
			if a, b := &ops[i], &ops[k]; a.Kind == Put &&
				(b.Kind == Put && k < i && a.Key == b.Key || b.Kind == Delete && b.Has(a.Key)) {
				return a.Key
			}
		}
	}
	return ""
}
