package data

import (
	"slices"
	"strings"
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
	v, e := from.value, expiry{from.left(), from.at}
	tx.drop(a[0])
	tx.put(a[1], v)
	tx.setExpiry(a[1], e)
	return ok
}

// IsListed reports whether a listing of prefix covers a name. It excludes other databases.
func IsListed(name, prefix string) bool {
	database, _ := DatabaseOf(name)
	listed, _ := DatabaseOf(prefix)
	return strings.HasPrefix(name, prefix) && database == listed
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
	names, err := tx.Names(tx.lockName(begins))
	if err != nil {
		fail(err)
	}
	all := make([]any, len(names))
	for i, name := range names {
		all[i] = name[len(tx.Prefix):]
	}
	return all
}
