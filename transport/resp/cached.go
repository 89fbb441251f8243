package resp

import (
	"context"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A lock that a native client has cached is a key only if that client is using it, which takes a
// recall to find out. A command first runs as if such keys did not exist, only to learn which of
// them it reads and whether it would set one. It then leaves the key queues, since a dead holder
// takes seconds, recalls those locks, and reruns.

// A cachedKeys lists the cached locks that an attempt has read.
type cachedKeys struct {
	names []string
	sets  bool // it would set one of them
}

// A recalled records what a call has done about cached locks.
type recalled struct {
	names []string // if they are cached now, they have been in use since the call arrived
	claim service.Claim
}

// mustRecall reports whether the call has to recall a key before it can reply. A client that may
// only read the key sees it as held, so that it cannot keep others from caching it.
func (x *call) mustRecall(k *seenKey) bool {
	return k.cached && x.mayDelay(k.name) && (x.recalled == nil || !slices.Contains(x.recalled.names, k.name))
}

// hasClaimed reports whether a token is that of the call's own claim.
func (x *call) hasClaimed(token api.Token) bool {
	return x.recalled != nil && token != 0 && token == x.recalled.claim.Token
}

// applyClaim makes a key that the call has claimed appear free. Such a call runs alone.
func (x *call) applyClaim(k *roundKey) {
	if x.hasClaimed(k.token) && x.recalled.claim.Name == k.name {
		k.seenKey, k.claim = seenKey{name: k.name}, k.token
	}
}

// cachedKeys returns the keys that the attempt has assumed to be free, or nil.
func (a *attempt) cachedKeys() (c *cachedKeys) {
	for i := range a.keys {
		if k := &a.keys[i]; k.cached && !k.Held {
			if c == nil {
				c = new(cachedKeys)
			}
			c.names = append(c.names, k.name)
			c.sets = c.sets || a.who.MayDo(actionLock, k.name) && slices.ContainsFunc(a.tx.Changes(),
				func(change data.Change) bool { return change.Name == k.name && change.Effect == data.Puts })
		}
	}
	return c
}

// recall waits until it is known whether the keys are in use. If it returns false, x holds an error
// reply, or the client has disconnected.
func (x *call) recall(keys *cachedKeys) bool {
	x.leave() // the identity's other commands need not wait
	ctx, cancel := context.WithCancel(x.ctx)
	defer cancel()
	defer context.AfterFunc(x.conn.ctx, cancel)()
	if x.recalled == nil {
		x.recalled = new(recalled)
	}
	var err error
	// Several claims would each block a key while the next one waits.
	if s, r := x.conn.server.service, x.recalled; keys.sets && len(keys.names) == 1 && r.claim.Token == 0 {
		r.claim, err = s.ClaimCached(ctx, x.identity(), keys.names[0], x.expires)
	} else {
		err = s.Recall(ctx, keys.names...)
	}
	if err != nil {
		x.failWith(err)
		return false
	}
	x.recalled.names = append(x.recalled.names, keys.names...)
	x.quiet = !x.resume()
	return !x.quiet
}

// endRecalls releases the call's claim, unless its key has replaced it.
func (x *call) endRecalls() {
	r := x.recalled
	if r != nil && !slices.Contains(x.acquired, r.claim.Name) {
		x.conn.server.service.Unclaim(x.ctx, r.claim)
	}
	x.recalled = nil
}
