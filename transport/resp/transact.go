package resp

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/data"
)

// A node runs a client's command, or script, on the keys as it knows them, which may be old. What
// that makes of them is part of one command of the state machine, which has effect only if the keys
// are still the same; otherwise it runs again, on the latest ones. So it does not matter what the
// client has written in its script, and there is one way for all.

// A seenKey is a key as this node has read it.
type seenKey struct {
	data.Key
	name     string
	token    fsm.Token   // 0: there is none
	until    fsm.Instant // 0: it has no end
	watched  bool        // its end must still be the same, too
	identity string      // that has written it; "" if that is not known
}

// unsettled is the token, and the end, of a key that an earlier command of the same round has
// changed: only the commit tells what they are.
const unsettled = 1<<63 - 1

// An attempt is one run on the keys.
type attempt struct {
	*call
	tx      data.Tx
	round   *round
	queued  bool                // others may wait for its keys
	alone   bool                // it has its turn among the costly commands
	keys    []seenKey           // that tx has read
	keyRoom [1]seenKey          // memory of the first one
	changes []data.Change       // what tx has made of them, in the same order
	asked   int                 // how many keys it has read from the state machine
	lists   int                 // how often it has listed keys
	sent    map[string]struct{} // the words of the call, if some value has several names
	scripts time.Duration       // that workers have taken for its scripts
	made    int                 // size of its replies, and of all that workers have sent for its scripts
}

// transact runs f, and returns its reply when its effects are in the log. f may be called more than
// once, and by the goroutine of another call. latest is for what mostly changes nothing: then there
// is no use in trying with old keys. If ok is false, x has answered, or nobody knows the outcome,
// and the connection ends.
func (x *call) transact(latest bool, f step) (reply any, ok bool) {
	q, e := &x.conn.server.queue, x.entry
	if x.entry = nil; e == nil {
		e = newEntry(x, latest, f)
		if x.readsOne() {
			q.add(e, nil)
		} else {
			q.add(e, x.queueNames())
		}
	}
	for {
		if members := e.await(); members != nil {
			x.conn.server.lead(members)
		}
		if !e.again {
			break
		}
		if e.over = false; e.apart {
			e.keys = nil
		}
		for earlier := x.conn.behind(x); earlier != nil; earlier = x.conn.behind(x) {
			x.leave()
			<-earlier
			x.resume()
		}
		q.add(e, e.keys)
	}
	x.acquired = e.taken
	return e.result, e.ok
}

var errNoName = data.Error(fmt.Sprintf("LOCKD this key cannot be a lock: %s", fsm.LimitName))

// errTooMany is no data.Error: a script could catch that, and go on.
var errTooMany = fmt.Errorf("one command may use %d keys", fsm.WritesMax)

// read reads a key for the transaction.
func (a *attempt) read(name string) (data.Key, error) {
	if len(a.keys) == fsm.WritesMax {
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

// peek returns a key that the transaction may need: then read returns the same.
func (a *attempt) peek(name string) (data.Key, error) {
	k, err := a.find(name)
	if err != nil {
		return data.Key{}, err
	}
	return k.Key, nil
}

// find returns a key as the members of the round so far leave it.
func (a *attempt) find(name string) (*seenKey, error) {
	if !fsm.ValidName(name) {
		return nil, errNoName
	}
	k := a.round.find(name)
	if k == nil {
		if a.asked++; a.asked > fsm.WritesMax {
			return nil, errTooMany
		}
		v, err := a.round.look(a.call, name)
		if err != nil {
			return nil, err
		}
		a.at = v.Index
		if k = &a.round.firstKey; len(a.round.keys) > 0 {
			k = new(roundKey)
		}
		k.seenKey, k.awaited = keyIn(&v), v.Locks[0].Waits > 0
		if k.until != 0 && v.At < a.round.now {
			k.Left = time.Duration(max(k.until.Sub(a.round.now), 1))
		}
		k.name = name
		a.round.keep(k)
	}
	if err := a.mayRead(&k.seenKey); err != nil {
		return nil, err
	}
	if k.awaited && k.changed != nil {
		return nil, errUnsettled
	}
	return &k.seenKey, nil
}

// look reads a key for the round. Once this node has had the latest keys, what it knows is as new: others wait
// while it asks the leader.
func (r *round) look(x *call, name string) (backend.View, error) {
	ask := r.latest && !r.asked
	v, err := x.look(name, ask)
	if err != nil {
		return v, err
	}
	if ask {
		r.asked, r.now = true, v.At
	}
	r.readAt(v.Index)
	return v, nil
}

// readAt notes of which state the round has read something.
func (r *round) readAt(index fsm.Index) {
	r.moved = r.moved || r.at != 0 && index != r.at
	r.at = index
}

// took is about how much CPU time the attempt has used.
func (a *attempt) took() time.Duration { return a.scripts + time.Duration(a.tx.Work)*workTime }

// seen returns a key that the transaction has read.
func (a *attempt) seen(name string) *seenKey {
	return &a.keys[slices.IndexFunc(a.keys, func(k seenKey) bool { return k.name == name })]
}

// keyIn is what a client of Redis sees of a name. Whoever else holds it is a key, too, that cannot be changed.
func keyIn(v *backend.View) (k seenKey) {
	l := &v.Locks[0]
	k.name = l.Name
	if len(l.Holders) == 0 {
		if l.Waits > 0 {
			k.Key = data.Key{Held: true, Foreign: true, Value: "lockd waits"}
		}
		return k
	}
	h := &l.Holders[0]
	if k.Held = true; h.Ends() {
		k.Left, k.until = time.Duration(max(h.Expires, 1)), v.At.Add(h.Expires)
	}
	k.Value, k.token, k.identity = h.Value, h.Token, h.Identity
	if k.Foreign = !h.ByValue; k.Foreign {
		k.Value = fmt.Sprintf("lockd session=%d token=%d", h.Session, h.Token)
	}
	return k
}

// lifeOf is for how long a key lives. Who wants it for centuries has it for ever.
func lifeOf(d time.Duration) fsm.Duration {
	if fsm.Duration(d) > fsm.KeyTTLMax {
		return 0
	}
	return fsm.Duration(d)
}
