package data

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Key is the state of a key.
type Key struct {
	Held  bool   // the key exists
	Value string // encoded; see encode
	// Foreign is set if the lock is taken through another protocol. The key is then read-only: see
	// foreign.go.
	Foreign bool
	Left    time.Duration // remaining TTL; 0 means no expiry
}

// A Tx is a transaction. Commands read keys through it and buffer their changes in it until the
// caller commits them.
type Tx struct {
	// Read returns a key. It is called once for each key that a command needs.
	Read func(name string) (Key, error)
	// List returns the names of all keys with a prefix, sorted.
	List func(prefix string) ([]string, error)
	// Clock returns the wall-clock time, for TIME and for converting absolute expiry times.
	Clock func() time.Time
	// Receivers returns PUBLISH's reply for a channel. If it is nil, that is 1.
	Receivers func(channel string) int

	// Prefix is prepended to keys to select a database; see PrefixOf.
	Prefix    string
	Messages  []Message // published messages
	DidRead   bool      // a read-only command has read keys
	ReadClock bool      // a command has called Clock
	// Work approximates the bytes read and the elements compared so far. A command that would
	// exceed WorkMax fails with ErrCostly before it does the work. A WorkMax of 0 means no limit.
	Work, WorkMax int

	argc int // the current command's argument count

	keys   []*key          // in the order first read
	byName map[string]*key // index of keys, if there are many
	first  key             // preallocated for a single key
	room   [1]*key

	anyForeign bool // a key is Foreign
}

// manyKeys is the number of keys at which a transaction indexes them by name.
const manyKeys = 8

// A Message is published to a channel's subscribers.
type Message struct{ Channel, Text string }

// key is a key in a transaction.
type key struct {
	name      string
	was       Key
	value     value // nil if the key does not exist
	changed   bool  // the value has changed
	newExpiry bool
	expiry    // if newExpiry is set
	timed     bool
}

// failure is the panic value that carries an error reply or a Read error out of a command; see Run.
type failure struct{ err error }

var (
	errWrongType = Error("WRONGTYPE Operation against a key holding the wrong kind of value")
	errNegative  = Error("ERR value is out of range, must be positive")
	errFloat     = Error("ERR value is not a valid float")
	errSyntax    = Error("ERR syntax error")
	errForeign   = Error("LOCKD a native lockd client holds or waits for this lock: only that client can release it")
)

// ErrCostly is returned when a transaction exceeds WorkMax.
var ErrCostly = errors.New("command is too expensive")

func fail(err error) { panic(failure{err}) }

// caught extracts fail's error from the result of recover, and re-panics on anything else.
func caught(thrown any) error {
	f, ok := thrown.(failure)
	if thrown != nil && !ok {
		panic(thrown)
	}
	return f.err
}

// key returns a key, reading it on first use.
func (tx *Tx) key(name string) *key { return tx.named(tx.lockName(name)) }

// named is like key, but takes a lock name.
func (tx *Tx) named(name string) *key {
	if k := tx.find(name); k != nil {
		tx.compares(k.value)
		return k
	}
	was, err := tx.Read(name)
	if err != nil {
		fail(err)
	}
	tx.spend(len(was.Value))
	k := &tx.first
	if len(tx.keys) > 0 {
		k = new(key)
	}
	k.name, k.was = name, was
	tx.anyForeign = tx.anyForeign || was.Foreign
	if was.Held {
		if k.value, err = decode(was.Value); err != nil {
			fail(err)
		}
	}
	tx.compares(k.value)
	tx.add(k)
	return k
}

// compares charges for comparing each of the current command's arguments with each element of v.
func (tx *Tx) compares(v value) {
	if _, single := v.(text); !single && v != nil {
		tx.spend(tx.argc * sizeOf(v))
	}
}

// Spend adds to Work, and returns ErrCostly if that exceeds WorkMax.
func (tx *Tx) Spend(work int) error {
	tx.Work += work
	if tx.WorkMax > 0 && tx.Work > tx.WorkMax {
		return ErrCostly
	}
	return nil
}

func (tx *Tx) spend(work int) {
	if err := tx.Spend(work); err != nil {
		fail(err)
	}
}

func (tx *Tx) find(name string) *key {
	if tx.byName != nil {
		return tx.byName[name]
	}
	for _, k := range tx.keys {
		if k.name == name {
			return k
		}
	}
	return nil
}

func (tx *Tx) add(k *key) {
	if tx.keys == nil {
		tx.keys = tx.room[:0]
	}
	tx.keys = append(tx.keys, k)
	switch {
	case tx.byName != nil:
		tx.byName[k.name] = k
	case len(tx.keys) == manyKeys:
		tx.byName = make(map[string]*key)
		for _, k := range tx.keys {
			tx.byName[k.name] = k
		}
	}
}

// get returns a key's value as type V, or the zero value if the key does not exist.
func get[V value](tx *Tx, name string) (v V, held bool) {
	k := tx.key(name)
	if k.value == nil {
		return v, false
	}
	v, ok := k.value.(V)
	if ok {
		return v, true
	}
	if !k.was.Foreign {
		fail(errWrongType)
	}
	return foreignAs(v, k.was.Value).(V), true
}

// put sets a key's value. An empty collection deletes the key.
func (tx *Tx) put(name string, v value) {
	k := tx.key(name)
	k.mayChange()
	if sizeOf(v) == 0 {
		tx.drop(name)
		return
	}
	if bytesOf(v) > bytesMax { // a script could otherwise exhaust memory
		fail(valueTooLarge(v.kind()))
	}
	if k.value == nil { // a new key has no expiry
		k.newExpiry, k.expiry = true, expiry{}
	}
	tx.compares(v)
	k.value, k.changed = v, true
}

func (k *key) mayChange() {
	if k.was.Foreign {
		fail(errForeign)
	}
}

// drop deletes a key and reports whether it existed.
func (tx *Tx) drop(name string) bool {
	k := tx.key(name)
	if k.value == nil {
		return false
	}
	k.mayChange()
	k.value = nil
	k.changed = true
	k.newExpiry = true
	k.expiry = expiry{}
	return true
}

// left returns a key's remaining TTL; 0 means no expiry.
func (k *key) left() time.Duration {
	if k.newExpiry {
		return k.ttl
	}
	k.timed = true
	return k.was.Left
}

func (tx *Tx) now() time.Time {
	tx.ReadClock = true
	return tx.Clock()
}

// Run executes a command in the transaction. The reply is nil, int64, string, []any or one of the
// types in reply.go. An error either comes from Read or is a refusal. After an error,
// the transaction is incomplete and must not be committed.
func (tx *Tx) Run(args ...string) (reply any, err error) {
	c, ok := Find(args)
	if !ok {
		return nil, UnknownCommand(args[0])
	}
	if !c.AcceptsArgs(len(args)) {
		return Error(fmt.Sprintf("ERR wrong number of arguments for '%s' command", c.Name)), nil
	}
	tx.argc = len(args)
	defer func() {
		tx.argc = 0
		if thrown := caught(recover()); thrown != nil {
			reply = thrown
		}
		thrown, failed := reply.(error)
		ordinary, isReply := reply.(Error)
		//fault:refusal-keeps-earlier-writes ordinary.IsRefusal() -> ordinary == ""
		if failed && (!isReply || ordinary.IsRefusal()) {
			reply, err = nil, thrown
		}
	}()
	tx.DidRead = tx.DidRead || IsReadOnly(c.Name) && c.First > 0
	return c.run(tx, args[1:]), nil
}

// Touch reads a key, so that the transaction commits only if the key is unchanged.
func (tx *Tx) Touch(name string) error {
	reply, err := tx.Run("exists", name)
	if failure, is := reply.(Error); is {
		return failure
	}
	return err
}

// TouchLock is like Touch, but takes a lock name.
func (tx *Tx) TouchLock(name string) (err error) {
	defer func() { err = caught(recover()) }()
	tx.named(name)
	return nil
}

// Has reports whether known returns true for any holder name in the key's value.
func (k *Key) Has(known func(string) bool) bool {
	names, _ := HoldersOf(k.Value)
	return slices.ContainsFunc(names, known)
}

// HoldersOf returns the strings in a value that might identify a holder, and whether the value is a
// single-holder lock: a string or, for Redisson, a hash with one field or in write mode. A
// write-mode hash has an extra field if its holder also reads.
func HoldersOf(encoded string) (names []string, one bool) {
	v, err := decode(encoded)
	if err != nil {
		return nil, false
	}
	switch v := v.(type) {
	case text:
		return []string{string(v)}, true
	case hash:
		mode := ""
		if len(v) > 1 {
			mode, _ = v.get(modeField)
		}
		for _, f := range v {
			if f.name != modeField || mode != readMode && mode != writeMode {
				names = append(names, f.name)
			}
		}
		return names, len(v) == 1 || mode == writeMode
	case list:
		return v, false
	case set:
		return v, false
	case sorted:
		for _, m := range v {
			names = append(names, m.name)
		}
	}
	return names, false
}

// A Redisson read-write lock is a hash with one field for the mode and one per holder.
const (
	modeField = "mode"
	readMode  = "read"
	writeMode = "write"
)

// Joins reports whether after only adds readers to the read lock before.
func Joins(before, after string) bool {
	v, _ := decode(before)
	h, _ := v.(hash)
	mode, _ := h.get(modeField)
	return mode == readMode && strings.HasPrefix(after, before+" ")
}
