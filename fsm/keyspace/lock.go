package keyspace

import (
	"strconv"
	"strings"
)

// An entry is a new key that joins a lock's queue.
type entry struct {
	name, key string
	use       Use
	heldBack  bool // see Locks.HoldBack
}

// show creates the placeholders that the transaction might read, or that its new keys will wait
// behind. It returns a lock's name if that would take more than ShownMax.
func (x *execution) show() (tooMany string) {
	left := ShownMax
	show := func(name string) {
		if name != "" && tooMany == "" {
			left -= x.locks.ShowQueue(name, left)
			if left < 0 {
				tooMany = name
			}
		}
	}
	for i := range x.txn.If {
		show(x.txn.If[i].queue())
	}
	for _, ops := range [][]Op{x.txn.Then, x.txn.Else} {
		for i := range ops {
			o := &ops[i]
			show(o.queue())
			if o.Kind == Put {
				if use, name := x.use(o); use == Queued {
					show(name)
				}
			}
			if x.isConditional(o) && !isPlaceholder(o.Key) {
				x.locks.ShowHeld(o.Key)
			}
		}
	}
	return tooMany
}

// queue returns the name of the lock whose queue, the keys under NAME/, contains the range, or "".
// A single key never counts: no client knows a placeholder's key before it exists, and any other
// key there might be unrelated to the lock.
func (i *Interval) queue() string {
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

// isConditional reports whether an operation puts a leased key in a transaction that compares that
// key, which is how clients acquire a single-key lock. Any comparison counts: clients test for
// existence in many ways, and some put the key in the Else branch.
func (x *execution) isConditional(o *Op) bool {
	if o.Kind != Put || o.Lease == 0 {
		return false
	}
	for i := range x.txn.If {
		if x.txn.If[i].Has(o.Key) {
			return true
		}
	}
	return false
}

// use returns a new key's role, and the name of its lock.
func (x *execution) use(o *Op) (Use, string) {
	if o.Lease == 0 {
		return Plain, ""
	}
	var number [20]byte
	if slash := strings.LastIndexByte(o.Key, '/'); slash > 0 {
		id := o.Key[slash+1:]
		if id == string(strconv.AppendInt(number[:0], int64(o.Lease), 16)) ||
			id == string(strconv.AppendInt(number[:0], int64(o.Lease), 10)) {
			return Queued, o.Key[:slash]
		}
	}
	if x.isConditional(o) {
		return Single, o.Key
	}
	return Plain, ""
}

// Locks visits the name of each lock for which the transaction might create a lock key.
func (t *Txn) Locks(visit func(name string) bool) {
	x := execution{txn: t}
	for _, ops := range [][]Op{t.Then, t.Else} {
		for i := range ops {
			if ops[i].Kind != Put {
				continue
			}
			if use, name := x.use(&ops[i]); use != Plain && !visit(name) {
				return
			}
		}
	}
}

// Lock returns the name of the lock that a key holds or waits for, or "" if it is not a lock key.
func (p *Pair) Lock() string {
	switch p.Use {
	case Queued:
		return p.Key[:strings.LastIndexByte(p.Key, '/')]
	case Single:
		return p.Key
	default:
		return ""
	}
}

func leave(p *Pair, locks Locks) {
	if name := p.Lock(); name != "" {
		locks.Leave(name, p.Key)
	}
}
