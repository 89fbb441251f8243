package data

import (
	"math"
	"strings"
	"time"
)

// ttlMax is the longest TTL, in whole years, that the state machine can tell from no expiry: see
// api.KeyTTLMax. A longer one is shortened to it.
const ttlMax = 146 * 365 * 24 * time.Hour

// An expiry is when a command wants a key to end. The zero value means never.
type expiry struct {
	ttl time.Duration // from now; negative if the time has come
	at  int64         // the same in Unix milliseconds, if the command has named it; otherwise 0
}

func isUnit(option string) bool {
	return option == "ex" || option == "px" || option == "exat" || option == "pxat"
}

// parseExpiry parses a time in one of SET's units.
func (tx *Tx) parseExpiry(text, unit, command string) (e expiry) {
	millis := integer(text)
	if unit == "ex" || unit == "exat" {
		if millis > math.MaxInt64/1000 || millis < math.MinInt64/1000 {
			failExpiry(command)
		}
		millis *= 1000
	}
	switch {
	case millis <= 0:
	case unit == "exat" || unit == "pxat":
		e.at = millis
		millis -= tx.now().UnixMilli()
	case millis > ttlMax.Milliseconds() && millis > math.MaxInt64-tx.now().UnixMilli():
		failExpiry(command)
	}
	switch {
	case millis <= 0:
		return expiry{ttl: -1}
	case millis > ttlMax.Milliseconds():
		return expiry{ttl: ttlMax}
	}
	e.ttl = time.Duration(millis) * time.Millisecond
	return e
}

// parsePositiveExpiry is like parseExpiry, but fails the command if the number is not positive.
func (tx *Tx) parsePositiveExpiry(text, unit, command string) expiry {
	if integer(text) <= 0 {
		failExpiry(command)
	}
	return tx.parseExpiry(text, unit, command)
}

func failExpiry(command string) { fail(Error("ERR invalid expire time in '" + command + "' command")) }

// setExpiry sets an existing key's expiry, or deletes the key if that time has come.
func (tx *Tx) setExpiry(name string, e expiry) {
	//fault:past-deadline-keeps-key false
	if e.ttl < 0 {
		tx.drop(name)
		return
	}
	k := tx.key(name)
	k.mayChange()
	k.newExpiry, k.expiry = true, e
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

// inSeconds rounds a positive number of milliseconds, and returns any other number unchanged.
func inSeconds(millis int64) int64 {
	if millis > 0 {
		return (millis + 500) / 1000
	}
	return millis
}

func pttl(tx *Tx, a []string) any { return tx.leftMillis(a[0]) }

func ttl(tx *Tx, a []string) any { return inSeconds(tx.leftMillis(a[0])) }

// deadlineMillis is like leftMillis, but returns a Unix time. The state machine has no wall clock,
// and counts a TTL from its commit. So a committed deadline reads later than it was set.
func (tx *Tx) deadlineMillis(name string) int64 {
	left := tx.leftMillis(name)
	if left < 0 {
		return left
	}
	if at := tx.key(name).at; at != 0 {
		return at
	}
	return left + tx.now().UnixMilli()
}

func pexpiretime(tx *Tx, a []string) any { return tx.deadlineMillis(a[0]) }

func expiretime(tx *Tx, a []string) any { return inSeconds(tx.deadlineMillis(a[0])) }

func persist(tx *Tx, a []string) any {
	k := tx.key(a[0])
	if k.value == nil || k.left() == 0 {
		return count(0)
	}
	tx.setExpiry(a[0], expiry{})
	return count(1)
}

// expire implements EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT.
func expire(command, unit string) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any {
		only := parseExpireOptions(a[2:])
		e := tx.parseExpiry(a[1], unit, command)
		k := tx.key(a[0])
		if k.value == nil || len(a) > 2 && !only.allow(k, e) {
			return count(0)
		}
		tx.setExpiry(a[0], e)
		return count(1)
	}
}

// expireOptions holds the conditions of EXPIRE.
type expireOptions struct{ nx, xx, gt, lt bool }

func parseExpireOptions(options []string) (o expireOptions) {
	for _, option := range options {
		switch strings.ToLower(option) {
		case "nx":
			o.nx = true
		case "xx":
			o.xx = true
		case "gt":
			o.gt = true
		case "lt":
			o.lt = true
		default:
			fail(Error("ERR Unsupported option " + option))
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		fail(Error("ERR NX and XX, GT or LT options at the same time are not compatible"))
	case o.gt && o.lt:
		fail(Error("ERR GT and LT options at the same time are not compatible"))
	}
	return o
}

// allow reports whether the conditions let e replace the key's expiry.
func (o expireOptions) allow(k *key, e expiry) bool {
	left := k.left()
	if left == 0 {
		return !o.xx && !o.gt
	}
	later := int64(e.ttl - left)
	if e.at != 0 && k.at != 0 {
		later = e.at - k.at
	}
	return !o.nx && (!o.gt || later > 0) && (!o.lt || later < 0)
}
