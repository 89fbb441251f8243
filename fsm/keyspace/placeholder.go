package keyspace

import (
	"strconv"
	"strings"
)

// Placeholders are keys that the state machine creates for holders and waiters that have none.
// Requests cannot change them.
//
// A Go client holds "jobs". An etcd client puts jobs/2a, lists jobs/, and considers itself the
// holder if its key is the oldest. So before that transaction runs, the Go client's hold must be
// shown as an older key under jobs/.

// placeholderMark starts a placeholder's ID under NAME/. A letter and a number follow.
const placeholderMark = "lockd-"

// PlaceholderKey returns the key for a lock's holder or waiter with this letter and number. Clients
// cannot create such a key.
func PlaceholderKey(name string, letter byte, number uint64) string {
	var b [20]byte
	return name + "/" + placeholderMark + string(letter) + string(strconv.AppendUint(b[:0], number, 10))
}

// isPlaceholder reports whether a key has the form that PlaceholderKey returns.
func isPlaceholder(key string) bool {
	id, marked := strings.CutPrefix(key[strings.LastIndexByte(key, '/')+1:], placeholderMark)
	return marked && len(id) > 1 && id[0] >= 'a' && id[0] <= 'z' && strings.Trim(id[1:], "0123456789") == ""
}

// AddPlaceholder creates a placeholder. key is a lock's name, or comes from PlaceholderKey.
func (s *State) AddPlaceholder(key, value string, at Revision) {
	s.put(&Pair{Key: key, Value: value, Created: at, Modified: at, Version: 1, Use: Placeholder}, nil)
}

// Remove deletes a placeholder.
func (s *State) Remove(key string, at Revision) {
	if p := s.get(key); p != nil {
		s.remove(p, at)
	}
}

// showLocks creates the placeholders that the transaction might read, or that its new keys will
// wait behind. It covers both branches, because the comparisons must see the placeholders too. If
// the queues need more than ShownMax, it returns the name of the first that did not fit.
func (x *execution) showLocks() (tooLong string) {
	budget := placeholderBudget{left: ShownMax}
	for i := range x.txn.If {
		budget.showQueue(x.locks, x.txn.If[i].listedQueue())
	}
	for _, ops := range [][]Op{x.txn.Then, x.txn.Else} {
		for i := range ops {
			o := &ops[i]
			budget.showQueue(x.locks, o.listedQueue())
			if o.Kind == Put {
				budget.showQueue(x.locks, o.joinedQueue())
			}
			if x.txn.isConditionalPut(o) && !isPlaceholder(o.Key) {
				x.locks.ShowHeld(o.Key)
			}
		}
	}
	return budget.exceededBy
}

// A placeholderBudget counts the placeholders that one transaction creates in queues.
type placeholderBudget struct {
	left       int
	exceededBy string // the lock whose queue did not fit, if any
}

// showQueue creates the placeholders of a lock's queue, unless name is "" or the budget is
// exceeded.
func (b *placeholderBudget) showQueue(locks Locks, name string) {
	if name == "" || b.exceededBy != "" {
		return
	}
	b.left -= locks.ShowQueue(name, b.left)
	if b.left < 0 {
		b.exceededBy = name
	}
}

// listedQueue returns NAME if the range lies within that lock's queue, the keys under NAME/, or "".
// A single key never counts: no client knows a placeholder's key before it exists, and any other
// key there might be unrelated to the lock.
func (i *Interval) listedQueue() string {
	slash := strings.LastIndexByte(i.Key, '/')
	if slash <= 0 || i.End == "" {
		return ""
	}
	// '0' follows '/', so "NAME0" is the end of the keys under NAME/.
	if name := i.Key[:slash]; strings.HasPrefix(i.End, name) && i.End[slash:] <= "0" {
		return name
	}
	return ""
}
