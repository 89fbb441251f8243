package data

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

func getString(tx *Tx, a []string) any {
	v, held := get[text](tx, a[0])
	return orNull(string(v), held)
}

// setOptions holds the options of SET.
type setOptions struct {
	nx, xx, get, keep bool
	compare           string // ifeq or ifne
	with              string
	ttl               time.Duration // 0 means no expiry
}

func (tx *Tx) parseSetOptions(options []string) (s setOptions) {
	timed := false
	for i := 0; i < len(options); i++ {
		option := strings.ToLower(options[i])
		switch {
		case option == "nx" && !s.xx && s.compare == "":
			s.nx = true
		case option == "xx" && !s.nx && s.compare == "":
			s.xx = true
		case option == "get":
			s.get = true
		case option == "keepttl" && !timed:
			s.keep = true
		case (option == "ifeq" || option == "ifne") && !s.nx && !s.xx && s.compare == "" && i+1 < len(options):
			i++
			s.compare, s.with = option, options[i]
		case isUnit(option) && !timed && !s.keep && i+1 < len(options):
			i++
			timed = true
			s.ttl = tx.parseTTL(options[i], option, "set")
		default:
			fail(errSyntax)
		}
	}
	return s
}

func isUnit(arg string) bool {
	return slices.Contains([]string{"ex", "px", "exat", "pxat"}, strings.ToLower(arg))
}

// parseTTL returns a key's TTL, which is negative for a time in the past. It fails the command if
// text is not positive.
func (tx *Tx) parseTTL(text, unit, command string) time.Duration {
	d := tx.span(text, unit, command)
	if integer(text) <= 0 {
		fail(Error(fmt.Sprintf("ERR invalid expire time in '%s' command", command)))
	}
	if d == 0 { // it expires right now, and 0 would mean no expiry
		d = -time.Millisecond
	}
	return d
}

func setString(tx *Tx, a []string) any {
	s, k := tx.parseSetOptions(a[2:]), tx.key(a[0])
	old, is := k.value.(text)
	if k.value != nil && !is && (s.get || s.compare != "") {
		fail(errWrongType)
	}
	var reply any = ok
	if s.get {
		reply = orNull(string(old), is)
	}
	refused := s.nx && k.value != nil || s.xx && k.value == nil ||
		s.compare == "ifeq" && (k.value == nil || string(old) != s.with) || s.compare == "ifne" && k.value != nil &&
		string(old) == s.with
	if refused {
		if s.get {
			return reply
		}
		return nil
	}
	tx.put(a[0], text(a[1]))
	switch {
	case s.ttl < 0: // already expired
		tx.drop(a[0])
	case !s.keep:
		tx.setTTL(a[0], s.ttl)
	}
	return reply
}

func setnx(tx *Tx, a []string) any { return boolean(setString(tx, []string{a[0], a[1], "nx"}) != nil) }

// setFor implements SETEX and PSETEX.
func setFor(unit string) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any {
		ttl := tx.parseTTL(a[1], unit, map[string]string{"ex": "setex", "px": "psetex"}[unit])
		tx.put(a[0], text(a[2]))
		tx.setTTL(a[0], ttl)
		return ok
	}
}

func getset(tx *Tx, a []string) any { return setString(tx, []string{a[0], a[1], "get"}) }

func getdel(tx *Tx, a []string) any {
	v, held := get[text](tx, a[0])
	tx.drop(a[0])
	return orNull(string(v), held)
}

func getex(tx *Tx, a []string) any {
	ttl := time.Duration(0)
	switch {
	case len(a) == 1, len(a) == 2 && strings.EqualFold(a[1], "persist"):
	case len(a) == 3 && isUnit(a[1]):
		ttl = tx.parseTTL(a[2], strings.ToLower(a[1]), "getex")
	default:
		fail(errSyntax)
	}
	v, held := get[text](tx, a[0])
	switch {
	case held && ttl < 0: // already expired
		tx.drop(a[0])
	case held && len(a) > 1:
		tx.setTTL(a[0], ttl)
	}
	return orNull(string(v), held)
}

func mget(tx *Tx, a []string) any {
	all := make([]any, len(a))
	for i, name := range a {
		v, is := tx.key(name).value.(text)
		all[i] = orNull(string(v), is)
	}
	return all
}

func mset(tx *Tx, a []string) any {
	if len(a)%2 != 0 {
		fail(Error("ERR wrong number of arguments for 'mset' command"))
	}
	for pair := range slices.Chunk(a, 2) {
		tx.put(pair[0], text(pair[1]))
		tx.setTTL(pair[0], 0)
	}
	return ok
}

func msetnx(tx *Tx, a []string) any {
	if len(a)%2 != 0 {
		fail(Error("ERR wrong number of arguments for 'msetnx' command"))
	}
	for i := 0; i < len(a); i += 2 {
		if tx.key(a[i]).value != nil {
			return count(0)
		}
	}
	mset(tx, a)
	return count(1)
}

func strlen(tx *Tx, a []string) any {
	v, _ := get[text](tx, a[0])
	return count(len(v))
}

func appendText(tx *Tx, a []string) any {
	v, _ := get[text](tx, a[0])
	v += text(a[1])
	tx.put(a[0], v)
	return count(len(v))
}

func getrange(tx *Tx, a []string) any {
	p := parseRange(a[1], a[2])
	v, _ := get[text](tx, a[0])
	from, to := p.of(len(v))
	return string(v[from:to])
}

func step(by int64) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any { return incr(tx, a[0], by) }
}

func stepBy(sign int64) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any { return incr(tx, a[0], sign*integer(a[1])) }
}

func incr(tx *Tx, name string, by int64) any {
	v, held := get[text](tx, name)
	if tx.isForeign(name) {
		fail(errForeign)
	}
	n := int64(0)
	if held {
		n = integer(string(v))
	}
	n = add(n, by)
	tx.put(name, text(decimal(n)))
	return n
}

func incrbyfloat(tx *Tx, a []string) any {
	v, held := get[text](tx, a[0])
	f := float(a[1])
	if held {
		f += float(string(v))
	}
	if math.IsNaN(f) || math.IsInf(f, 0) {
		fail(Error("ERR increment would produce NaN or Infinity"))
	}
	sum := score(f)
	tx.put(a[0], text(sum))
	return sum
}

// delex implements DELEX key [IFEQ value | IFNE value], from Redis 8.4.
func delex(tx *Tx, a []string) any {
	if len(a) == 1 {
		return del(tx, a)
	}
	how := strings.ToLower(a[1])
	if len(a) != 3 || how != "ifeq" && how != "ifne" {
		fail(errSyntax)
	}
	v, held := get[text](tx, a[0])
	return boolean(held && (string(v) == a[2]) == (how == "ifeq") && tx.drop(a[0]))
}

// delifeq implements DELIFEQ key value, from Valkey 9.
func delifeq(tx *Tx, a []string) any { return delex(tx, []string{a[0], "ifeq", a[1]}) }
