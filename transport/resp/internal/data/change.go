package data

import (
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// An Effect is what a transaction does to a key that it has read.
type Effect uint8

const (
	Keeps   Effect = iota // unchanged
	Puts                  // new value, and possibly a new expiry
	Deletes               // deleted
	Ends                  // new expiry only
)

// A Change is a key that a transaction has read, and the effect on it.
type Change struct {
	Name   string
	Was    Key
	Effect Effect
	Value  string // for Puts
	// TTL is the key's new time to live, if its expiry changed. 0 means no expiry.
	TTL       time.Duration
	NewExpiry bool // for Puts; otherwise the key keeps its expiry
	Timed     bool // a command has read the key's TTL
	Transient bool // for Keeps: a missing key was created and deleted again, which WATCH notices
}

// Changes returns a Change for each key, in the order in which the keys were read.
func (tx *Tx) Changes() []Change {
	all := make([]Change, 0, len(tx.keys))
	for _, k := range tx.keys {
		c := Change{Name: k.name, Was: k.was, TTL: k.ttl, NewExpiry: k.newExpiry, Timed: k.timed}
		switch {
		case k.value == nil && k.was.Held:
			c.Effect = Deletes
		case k.value == nil:
			c.Transient = k.changed
		case k.changed:
			c.Effect, c.Value = Puts, encode(k.value)
		case k.newExpiry:
			c.Effect = Ends
		}
		all = append(all, c)
	}
	return all
}

// Wrote reports whether a command has set or deleted a lock's value, and not only its expiry.
func (tx *Tx) Wrote(name string) bool {
	k := tx.find(name)
	return k != nil && k.changed
}

// Current returns a key with the changes so far applied. ok is false if no command has read it.
func (tx *Tx) Current(name string) (now Key, ok bool) {
	k := tx.find(name)
	if k == nil {
		return Key{}, false
	}
	now = k.was
	if k.changed || k.value == nil {
		now.Held, now.Value = k.value != nil, ""
		if now.Held {
			now.Value = encode(k.value)
		}
	}
	if k.newExpiry {
		now.Left = k.ttl
	}
	return now, true
}

// ErrChange is returned for a change that no command could have made.
var ErrChange = errors.New("impossible key change")

// Adopt merges another transaction's change into tx. That transaction must have seen the key as
// tx.Current or tx.Read returns it. The change is untrusted: if no command could have made it,
// Adopt returns an error and has no effect.
func (tx *Tx) Adopt(c *Change) (err error) {
	defer func() {
		if thrown := caught(recover()); thrown != nil {
			err = thrown
		}
	}()
	k := tx.named(c.Name)
	k.timed = k.timed || c.Timed && !k.newExpiry
	held := k.value != nil
	switch {
	case c.Effect == Keeps:
		k.changed = k.changed || c.Transient && !held
		return nil
	case c.Effect > Ends, c.TTL < 0, c.TTL > time.Duration(api.KeyTTLMax),
		c.Effect != Puts && !held, c.Effect == Puts && !held && !c.NewExpiry:
		return ErrChange
	}
	k.mayChange()
	switch c.Effect {
	case Deletes:
		k.value = nil
		k.changed = true
		k.newExpiry = true
		k.expiry = expiry{}
		return nil
	case Puts:
		v, err := decode(c.Value)
		if err != nil || sizeOf(v) == 0 || bytesOf(v) > bytesMax {
			return ErrChange
		}
		k.value, k.changed = v, true
	case Ends, Keeps:
		// The value stays the same.
	}
	if c.NewExpiry || c.Effect == Ends {
		k.newExpiry, k.expiry = true, expiry{ttl: c.TTL}
	}
	return nil
}
