package data

import (
	"slices"
	"strings"
	"time"
)

func del(tx *Tx, a []string) any {
	n := 0
	for _, name := range a {
		if tx.drop(name) {
			n++
		}
	}
	return count(n)
}

func exists(tx *Tx, a []string) any {
	n := 0
	for _, name := range a {
		if tx.key(name).value != nil {
			n++
		}
	}
	return count(n)
}

func typeOf(tx *Tx, a []string) any {
	if v := tx.key(a[0]).value; v != nil {
		return Status(v.kind())
	}
	return Status("none")
}

func rename(tx *Tx, a []string) any {
	from := tx.key(a[0])
	if from.value == nil {
		fail(Error("ERR no such key"))
	}
	if a[0] == a[1] {
		return ok
	}
	v, left := from.value, from.left()
	tx.drop(a[0])
	tx.put(a[1], v)
	tx.setTTL(a[1], left)
	return ok
}

// IsListed reports whether a listing of prefix covers a name. It excludes other databases.
func IsListed(name, prefix string) bool {
	return strings.HasPrefix(name, prefix) &&
		(!strings.HasPrefix(name, DatabasePrefix) || strings.HasPrefix(prefix, DatabasePrefix))
}

// Names is like List, with the transaction's changes so far applied.
func (tx *Tx) Names(prefix string) ([]string, error) {
	names, err := tx.List(prefix)
	if err != nil {
		return nil, err
	}
	for _, k := range tx.keys {
		if !k.changed || !IsListed(k.name, prefix) {
			continue
		}
		switch at, listed := slices.BinarySearch(names, k.name); {
		case k.value != nil && !listed:
			names = slices.Insert(names, at, k.name)
		case k.value == nil && listed:
			names = slices.Delete(names, at, at+1)
		}
	}
	return names, nil
}

func keys(tx *Tx, a []string) any {
	begins, some := strings.CutSuffix(a[0], "*")
	if !some || strings.ContainsAny(begins, `*?[\`) { // other patterns would need a full scan
		fail(Error("LOCKD KEYS supports only patterns of the form PREFIX*: use SCAN"))
	}
	names, err := tx.Names(tx.Prefix + begins)
	if err != nil {
		fail(err)
	}
	all := make([]any, len(names))
	for i, name := range names {
		all[i] = name[len(tx.Prefix):]
	}
	return all
}

// leftMillis returns a key's TTL in milliseconds, -1 if it has no expiry, or -2 if it does not
// exist.
func (tx *Tx) leftMillis(name string) int64 {
	k := tx.key(name)
	if k.value == nil {
		return -2
	}
	left := k.left()
	if left == 0 {
		return -1
	}
	return int64((left + time.Millisecond - 1) / time.Millisecond)
}

func pttl(tx *Tx, a []string) any { return tx.leftMillis(a[0]) }

func ttl(tx *Tx, a []string) any {
	left := tx.leftMillis(a[0])
	if left > 0 {
		left = (left + 500) / 1000
	}
	return left
}

func pexpiretime(tx *Tx, a []string) any {
	left := tx.leftMillis(a[0])
	if left > 0 {
		left += tx.now().UnixMilli()
	}
	return left
}

func expiretime(tx *Tx, a []string) any {
	at := pexpiretime(tx, a).(int64)
	if at > 0 {
		at = (at + 500) / 1000
	}
	return at
}

func persist(tx *Tx, a []string) any {
	k := tx.key(a[0])
	if k.value == nil || k.left() == 0 {
		return count(0)
	}
	tx.setTTL(a[0], 0)
	return count(1)
}

// expire implements EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT. Unlike Redis, it rejects a time in the
// past, which would turn a renewal into a release.
func expire(unit string) func(*Tx, []string) any {
	name := map[string]string{"ex": "expire", "px": "pexpire", "exat": "expireat", "pxat": "pexpireat"}[unit]
	return func(tx *Tx, a []string) any {
		ttl := tx.span(a[1], unit, name)
		refuses := make([]func(left time.Duration) bool, 0, 1)
		if slices.ContainsFunc(a[2:], is("nx")) &&
			slices.ContainsFunc(a[2:], func(arg string) bool { return !strings.EqualFold(arg, "nx") }) {
			fail(Error("ERR NX and XX, GT or LT options at the same time are not compatible"))
		}
		for _, option := range a[2:] {
			refuses = append(refuses, refusal(option, ttl))
		}
		k := tx.key(a[0])
		if k.value == nil {
			return count(0)
		}
		for _, refuse := range refuses {
			if refuse(k.left()) {
				return count(0)
			}
		}
		if ttl <= 0 {
			fail(Error("ERR invalid expire time in '" + name + "' command: use DEL to release a lock"))
		}
		tx.setTTL(a[0], ttl)
		return count(1)
	}
}

// refusal returns a function that reports whether an EXPIRE option rejects the new TTL, given the
// current one.
func refusal(option string, ttl time.Duration) func(left time.Duration) bool {
	switch strings.ToLower(option) {
	case "nx":
		return func(left time.Duration) bool { return left != 0 }
	case "xx":
		return func(left time.Duration) bool { return left == 0 }
	case "gt":
		return func(left time.Duration) bool { return left == 0 || ttl <= left }
	case "lt":
		return func(left time.Duration) bool { return left != 0 && ttl >= left }
	}
	fail(Error("ERR Unsupported option " + option))
	return nil
}
