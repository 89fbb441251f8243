package data

import "math"

// A Foreign key has no type of its own. Each command sees it as a lock of the type that it expects,
// held by another client, so that the caller waits as it would for any holder.

// foreignScore is a foreign holder's score, which locks use as an expiry: later than any clock.
const foreignScore = 1 << 62

// foreignAs returns a foreign holder as a value of the same type as like.
func foreignAs(like value, holder string) value {
	switch like.(type) {
	case hash:
		return hash{{modeField, writeMode}, {holder, "1"}}
	case list:
		return list{holder}
	case set:
		return set{holder}
	case sorted:
		return sorted{{holder, foreignScore}}
	}
	return text(holder)
}

// isForeign reports whether a key that the current command has read is Foreign.
func (tx *Tx) isForeign(name string) bool { return tx.anyForeign && tx.key(name).was.Foreign }

// cardinality returns the size of a set or sorted set with n members. Semaphores compare it with
// their limit, and a foreign holder leaves no room under any limit.
func (tx *Tx) cardinality(name string, n int) any {
	if n > 0 && tx.isForeign(name) {
		return count(math.MaxInt32)
	}
	return count(n)
}
