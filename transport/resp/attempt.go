package resp

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A seenKey is a key as this node read it.
type seenKey struct {
	data.Key
	name     string
	token    api.Token   // 0 if there is none
	until    api.Instant // 0 if it never expires
	identity string      // the writer, or "" if unknown
	blocked  bool        // a waiter has taken the name
	readAt   api.Index   // of the state in which it was blocked
	since    api.Index   // if it is watched: see api.Write.Since
	stored   api.Token   // its token in the state machine, whatever a round has changed since
}

// unsettled stands in for the token and expiry of a key that an earlier command in the round has
// changed. Only the commit determines them.
const unsettled = 1<<63 - 1

// An attempt is one optimistic run of a command.
type attempt struct {
	*call
	tx         data.Tx
	round      *round
	queued     bool                // other commands might be waiting for its keys
	inCostly   bool                // it has entered server.costly, and must leave
	keys       []seenKey           // the keys that tx has read
	keyRoom    [1]seenKey          // backing array for the first key
	changes    []data.Change       // tx's changes to keys, in the same order
	oldest     api.Index           // of the oldest state that it depends on, or 0
	reads      int                 // number of keys read from the state machine
	lists      int                 // number of key listings
	listings   []api.Write         // the conditions that its KEYS commands add
	sent       map[string]struct{} // the call's arguments, if a value contains several names
	scripts    time.Duration       // worker time spent on its scripts
	replyBytes int                 // bytes in its replies and in its workers' messages
}

// transact runs f and returns its reply once its effects are committed. f can be called more than
// once, and from another call's goroutine. Set latest for commands that rarely write, for which an
// attempt on stale keys is pointless. If ok is false, x already holds an error reply, or the
// outcome is unknown and the connection will close.
func (x *call) transact(latest bool, f step) (reply any, ok bool) {
	e := newEntry(x, latest, f)
	x.conn.server.enqueue(e.self[:])
	e.complete()
	return e.result, e.ok
}

// complete returns once an entry that is in the key queues has an outcome.
func (e *entry) complete() {
	for {
		if members := e.await(); members != nil {
			e.conn.server.lead(members)
		}
		if !e.again {
			return
		}
		e.finished = false
		if e.yieldsOn != "" {
			e.bypassesQueues = false // it is not slow
			e.yield()
		} else if e.bypassesQueues {
			e.keys = nil
		}
		e.conn.server.queue.add(e, e.keys)
	}
}

var errNoName = data.Error(fmt.Sprintf("LOCKD this key cannot be a lock: %s", api.LimitName))

// errTooMany is not a data.Error, which a script could catch and ignore.
var errTooMany = fmt.Errorf("one command can use at most %d keys", api.WritesMax)

// read reads a key for the transaction.
func (a *attempt) read(name string) (data.Key, error) {
	if len(a.keys) == api.WritesMax {
		return data.Key{}, errTooMany
	}
	k, err := a.find(name)
	if err != nil {
		return data.Key{}, err
	}
	if a.keys == nil {
		a.keys = a.keyRoom[:0]
	}
	a.keys = append(a.keys, *k)
	return k.Key, nil
}

// peek returns a key that the transaction might need. A later read returns the same.
func (a *attempt) peek(name string) (data.Key, error) {
	k, err := a.find(name)
	if err != nil {
		return data.Key{}, err
	}
	return k.Key, nil
}

// find returns a key with the round's changes so far applied.
func (a *attempt) find(name string) (*seenKey, error) {
	if !api.ValidName(name) {
		return nil, errNoName
	}
	k := a.round.find(name)
	if k == nil {
		a.reads++
		if a.reads > api.WritesMax {
			return nil, errTooMany
		}
		v, err := a.round.readKey(a.call, name)
		if err != nil {
			return nil, err
		}
		k = &a.round.firstKey
		if len(a.round.keys) > 0 {
			k = new(roundKey)
		}
		k.seenKey, k.awaited = keyIn(&v), v.Locks[0].Waits > 0
		if k.until != 0 && v.At < a.round.now {
			k.Left = time.Duration(max(k.until.Sub(a.round.now), 1))
		}
		k.name, k.at = name, v.Index
		a.round.keep(k)
	}
	a.uses(k.at)
	a.at = a.round.at
	if err := a.mayRead(&k.seenKey); err != nil {
		return nil, err
	}
	if k.awaited && k.changed != nil {
		return nil, errUnsettled
	}
	if k.changed != nil && a.mayYield(&k.seenKey) { // a stale node would not know all blocked pops
		a.round.needsLatest = true
	}
	if a.mustYield(&k.seenKey) {
		a.yieldsOn = name
		return nil, errUnsettled
	}
	if k.blocked {
		return a.showBlocked(k.seenKey), nil
	}
	return &k.seenKey, nil
}

// readKey reads a key for the round. After one linearizable read, the local state is recent enough,
// which saves further round trips to the leader while other commands wait.
func (r *round) readKey(x *call, name string) (backend.View, error) {
	ask := r.latest && !r.synced
	v, err := x.readLock(name, ask)
	if err != nil {
		return v, err
	}
	if ask {
		r.synced, r.now = true, v.At
	}
	r.readAt(v.Index)
	return v, nil
}

// readAt records the index of a state that the round has read.
func (r *round) readAt(index api.Index) {
	r.moved = r.moved || index < r.at
	r.at = index
}

// uses records that the attempt's reply depends on the state at an index.
func (a *attempt) uses(index api.Index) { a.oldest = min(cmp.Or(a.oldest, index), index) }

// hasEffect reports whether the attempt, which has finished, changes a key or publishes a message.
func (a *attempt) hasEffect() bool {
	isChange := func(c data.Change) bool { return c.Effect != data.Keeps }
	return len(a.tx.Messages) > 0 || slices.ContainsFunc(a.changes, isChange)
}

// took estimates the attempt's CPU time.
func (a *attempt) took() time.Duration { return a.scripts + time.Duration(a.tx.Work)*workTime }

// seen returns a key that the transaction has read.
func (a *attempt) seen(name string) *seenKey {
	return &a.keys[slices.IndexFunc(a.keys, func(k seenKey) bool { return k.name == name })]
}

// list returns the names of the keys with a prefix, and makes them a condition of the commit.
func (a *attempt) list(prefix string) ([]string, error) {
	if err := a.beginListing(prefix); err != nil {
		return nil, err
	}
	v, err := a.readPage(backend.Query{Prefix: prefix, Limit: listedMax})
	if err != nil {
		return nil, err
	}
	if v.More {
		return nil, data.Error(fmt.Sprintf("LOCKD more than %d keys begin with '%.64s': use SCAN", listedMax, prefix))
	}
	var names, held []string
	for i := range v.Locks {
		l := &v.Locks[i]
		if isListed(l, prefix) {
			names = append(names, l.Name)
		}
		if l.Holds > 0 {
			held = append(held, l.Name)
		}
	}
	a.listings = append(a.listings, api.ListingOf(prefix, held))
	return names, nil
}

// beginListing counts a listing, and returns an error reply if the client must not list a prefix.
func (a *attempt) beginListing(prefix string) error {
	a.lists++
	if a.lists > listsMax {
		return data.Error(fmt.Sprintf("LOCKD one command can call KEYS or SCAN at most %d times", listsMax))
	}
	if prefix != "" && !api.ValidName(prefix) {
		return errNoName
	}
	if err := a.who.CheckPrefix(actionRead, prefix); err != nil {
		return data.Error("NOPERM " + err.Error())
	}
	return nil
}

// readPage reads a page of locks. It always reads the latest state, because a client that resets
// all locks would never come back for one that it missed.
func (a *attempt) readPage(q backend.Query) (backend.View, error) {
	if a.round.changes {
		return backend.View{}, errUnsettled
	}
	v, err := a.inspect(q)
	if err == nil {
		a.round.readAt(v.Index)
		a.uses(v.Index)
	}
	return v, err
}

// isListed reports whether a listing of prefix shows a lock as a key.
func isListed(l *api.LockView, prefix string) bool {
	return data.IsListed(l.Name, prefix) && l.AvailabilityFor(anyKey()).Taken()
}
