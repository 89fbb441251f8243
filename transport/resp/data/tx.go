package data

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Key is what is known of a key.
type Key struct {
	Held  bool   // false: there is no such key
	Value string // encoded, see Shown
	// Foreign: the name is locked by somebody who is no client of Redis. The key seems to have a value, which cannot be changed.
	Foreign bool
	Left    time.Duration // how long it lives; 0 is for ever
}

// A Tx is a transaction: commands read keys through it, and leave there what they have changed. Nothing outside sees that before it is committed.
type Tx struct {
	// Read returns a key. It is called once for each key that a command needs.
	Read func(name string) (Key, error)
	// List returns the names of all keys that begin with a prefix.
	List func(prefix string) ([]string, error)
	// Clock is the time of day, which commands use for a span that a client has given by its end, and that TIME answers with.
	Clock func() time.Time

	// Prefix begins the names of the keys, which are those of a database.
	Prefix   string
	Messages []Message // published
	Looked   bool      // a command has read keys, and done nothing else
	// Work is about how many bytes the commands have read, and how many words they have compared. The command that
	// would exceed WorkMax ends with ErrCostly before it does so. 0 is no limit.
	Work, WorkMax int

	words int // of the present command

	keys   []*key          // as they were first read
	byName map[string]*key // the same, if there are many
	first  key             // memory of the first one, and of the list
	room   [1]*key
	clocks bool
}

// manyKeys: so many are found faster by their names.
const manyKeys = 8

// A Message is published to those who have subscribed to its channel.
type Message struct{ Channel, Text string }

// key is a key in a transaction.
type key struct {
	name    string
	was     Key
	value   value // nil: there is no such key
	changed bool  // the value
	newEnd  bool
	lives   time.Duration
	timed   bool
}

// failure carries an error reply, or one of Read, out of a command: see Run.
type failure struct{ err error }

var (
	errWrongType = Error("WRONGTYPE Operation against a key holding the wrong kind of value")
	errInteger   = Error("ERR value is not an integer or out of range")
	errNegative  = Error("ERR value is out of range, must be positive")
	errFloat     = Error("ERR value is not a valid float")
	errSyntax    = Error("ERR syntax error")
	errLarge     = Error("LOCKD a value may have 32 KiB, with all that a hash or a list has")
	errForeign   = Error("LOCKD a client of lockd itself holds this lock, or waits for it: only that can release it")
)

// ErrCostly is the error of a transaction that exceeds WorkMax.
var ErrCostly = errors.New("the command takes too long")

func fail(err error) { panic(failure{err}) }

// caught returns the error of fail from what recover has returned.
func caught(thrown any) error {
	f, ok := thrown.(failure)
	if thrown != nil && !ok {
		panic(thrown)
	}
	return f.err
}

// key returns a key, and reads it if that was not done yet.
func (tx *Tx) key(name string) *key { return tx.named(tx.Prefix + name) }

// named is key with the name of a lock.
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
	if was.Held {
		if k.value, err = decode(was.Value); err != nil {
			fail(err)
		}
	}
	tx.compares(k.value)
	tx.add(k)
	return k
}

// compares counts that the present command can compare each of its words with each element of a value.
func (tx *Tx) compares(v value) {
	if _, single := v.(text); !single && v != nil {
		tx.spend(tx.words * sizeOf(v))
	}
}

// Spend adds to Work, and returns ErrCostly if that exceeds WorkMax.
func (tx *Tx) Spend(work int) error {
	if tx.Work += work; tx.WorkMax > 0 && tx.Work > tx.WorkMax {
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

// get returns the value of a key that has a certain type, or its zero value.
func get[V value](tx *Tx, name string) (v V, held bool) {
	k := tx.key(name)
	if k.value == nil {
		return v, false
	}
	v, ok := k.value.(V)
	if !ok {
		fail(errWrongType)
	}
	return v, true
}

// put gives a key a value; an empty one deletes it.
func (tx *Tx) put(name string, v value) {
	k := tx.key(name)
	k.mayChange()
	if sizeOf(v) == 0 {
		tx.drop(name)
		return
	}
	if bytesOf(v) > bytesMax { // a script could let it grow until the memory is full
		fail(errLarge)
	}
	if k.value == nil { // a new key has no end
		k.newEnd, k.lives = true, 0
	}
	tx.compares(v)
	k.value, k.changed = v, true
}

func (k *key) mayChange() {
	if k.was.Foreign {
		fail(errForeign)
	}
}

// drop deletes a key, and tells whether there was one.
func (tx *Tx) drop(name string) bool {
	k := tx.key(name)
	if k.value == nil {
		return false
	}
	k.mayChange()
	k.value, k.changed, k.newEnd, k.lives = nil, true, true, 0
	return true
}

// lasts says how long a key lives from now on; 0 is for ever.
func (tx *Tx) lasts(name string, d time.Duration) {
	k := tx.key(name)
	k.mayChange()
	k.newEnd, k.lives = true, d
}

// left is how long a key lives; 0 is for ever.
func (k *key) left() time.Duration {
	if k.newEnd {
		return k.lives
	}
	k.timed = true
	return k.was.Left
}

func (tx *Tx) now() time.Time {
	tx.clocks = true
	return tx.Clock()
}

// Run executes a command for a transaction. The reply is one of nil, int64, float64, string, bool, Status, Error, []any and Map. The error is
// that of Read, or one that a Redis server would not have. Then the transaction must not be committed: it would be a part of what the client wants.
func (tx *Tx) Run(words ...string) (reply any, err error) {
	c, ok := Find(words)
	if !ok {
		return nil, Error(fmt.Sprintf("ERR unknown command '%.64s': lockd supports only lock commands; see docs/redis.md", words[0]))
	}
	if !c.Takes(len(words)) {
		return Error(fmt.Sprintf("ERR wrong number of arguments for '%s' command", c.Name)), nil
	}
	tx.words = len(words)
	defer func() {
		tx.words = 0
		thrown := caught(recover())
		switch {
		case thrown == nil:
		case errors.As(thrown, new(Error)) && thrown != errForeign && thrown != errLarge: // the latter may have been noticed after the change
			reply = thrown
		default:
			reply, err = nil, thrown
		}
	}()
	tx.Looked = tx.Looked || Looks(c.Name) && c.First > 0
	return c.run(tx, words[1:]), nil
}

// Touch reads a key, so that it must still be the same when the transaction is committed.
func (tx *Tx) Touch(name string) error {
	reply, err := tx.Run("exists", name)
	if refusal, is := reply.(Error); is {
		return refusal
	}
	return err
}

// Has tells whether any text in a key's value is known.
func (k *Key) Has(known func(string) bool) bool {
	names, _ := HoldersOf(k.Value)
	return slices.ContainsFunc(names, known)
}

// HoldersOf returns the texts of a value that may say whose the key is, and whether it is a lock with one holder:
// a string or, as Redisson has it, a hash with one field, or one whose mode is to write. The latter has another
// field if its holder reads, too.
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

// A lock of Redisson for readers and writers is a hash with a field for its mode, and one for each holder.
const (
	modeField = "mode"
	readMode  = "read"
	writeMode = "write"
)

// Joins reports whether a value only adds readers to those of a lock.
func Joins(before, after string) bool {
	v, _ := decode(before)
	h, _ := v.(hash)
	mode, _ := h.get(modeField)
	return mode == readMode && strings.HasPrefix(after, before+" ")
}
