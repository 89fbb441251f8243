package keyspace

import (
	"strconv"
	"strings"
)

// etcd has no request that means "lock", so a lock key is recognized by how it is created. Only a
// key with a lease qualifies. With lease 0x2a:
//
//	put jobs/2a                             Queued: holds or waits for the lock "jobs"
//	if jobs does not exist, then put jobs   Single: holds the lock "jobs"
//	put jobs                                Plain: an ordinary key

// A newLockKey is a key that a transaction creates, and that will hold or wait for a lock.
type newLockKey struct {
	name, key string // the lock's, and its own
	use       Use
}

// useOf returns the role of the key that a put in t would create, and the name of its lock.
func (t *Txn) useOf(put *Op) (Use, string) {
	if name := put.joinedQueue(); name != "" {
		return Queued, name
	}
	if t.isConditionalPut(put) {
		return Single, put.Key
	}
	return Plain, ""
}

// joinedQueue returns NAME if the operation's key is NAME/ID and ID is its lease, or "".
func (o *Op) joinedQueue() string {
	slash := strings.LastIndexByte(o.Key, '/')
	if o.Lease == 0 || slash <= 0 {
		return ""
	}
	name, id := o.Key[:slash], o.Key[slash+1:]
	if spellsLease(id, o.Lease, 16) || spellsLease(id, o.Lease, 10) {
		return name
	}
	return ""
}

// spellsLease reports whether s is the lease's ID in that base. It does not allocate.
func spellsLease(s string, lease LeaseID, base int) bool {
	var digits [20]byte
	return s == string(strconv.AppendInt(digits[:0], int64(lease), base))
}

// isConditionalPut reports whether an operation puts a leased key that t compares. Any comparison
// counts: clients test for existence in many ways, and some put the key in the Else branch.
func (t *Txn) isConditionalPut(o *Op) bool {
	if o.Kind != Put || o.Lease == 0 {
		return false
	}
	for i := range t.If {
		if t.If[i].Has(o.Key) {
			return true
		}
	}
	return false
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

// leaveLock ends the hold or wait of a key that was deleted, if it is a lock key.
func (p *Pair) leaveLock(locks Locks) {
	if name := p.Lock(); name != "" {
		locks.Leave(name, p.Key)
	}
}
