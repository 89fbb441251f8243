package resp

import (
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// protocolName identifies this protocol in the audit log.
const protocolName = "Redis"

// Actions listed in access.Needs.
const (
	actionOther   = "any other command"
	actionScript  = "run a script"
	actionRead    = "read a key"
	actionLock    = "write a key that is free or one's own"
	actionReplace = "write another client's key"
	actionRemove  = "delete or expire another client's key"
)

// identify sets the client's identity and decides whether it may send commands other than
// authentication.
func (c *conn) identify(who *access.Caller) {
	c.who.Store(who)
	c.reader.account = c.server.service.Usage.Of(who.IdentityOrAddress())
	c.chargeTo(c.reader.account)
	c.refused = service.Admit(who, usage.Urgent)
	c.trust(who.Known())
}

// closeOutdated closes each connection whose credential leaves the policy, until Shutdown. Redis
// clients authenticate only when they connect, so they would never present a rotated auth token.
// Idle connections count too: a pool replaces a closed one without failing a command, and a
// subscriber would miss its messages.
func (s *server) closeOutdated() {
	defer s.service.Panics.Contain(protocolName, nil)
	for s.ctx.Err() == nil {
		changed := s.service.Authorizer.PolicyChanged()
		s.mu.Lock()
		conns := slices.Collect(maps.Keys(s.conns))
		s.mu.Unlock()
		closed := 0
		for _, c := range conns {
			if c.who.Load().Outdated() {
				c.shutdown()
				closed++
			}
		}
		if closed > 0 {
			s.logger.Info("closing Redis connections whose credentials have changed in the policy", "connections", closed)
		}
		select {
		case <-changed:
		case <-s.ctx.Done():
		}
	}
}

// identity returns the identity that the call is charged to.
func (x *call) identity() string { return x.who.IdentityOrAddress() }

// login authenticates the client, or replies with an error and returns false. With a policy, the
// password is an identity's auth token and the user is ignored.
func (x *call) login(user, password string) bool {
	c := x.conn
	who := c.who.Load()
	known := user == "default" // like a Redis server without a password
	if who.HasPolicy() {
		who = who.With(password)
		known = password != "" && who.Check("login") == nil
	}
	if !known {
		x.fail("WRONGPASS invalid username-password pair or user is disabled.")
		return false
	}
	c.identify(who)
	return true
}

// allowed reports whether the client may perform action on the call's names, and replies with an
// error if not.
func (x *call) allowed(action string) bool {
	err := x.who.Check(action, x.names...)
	if err != nil {
		x.fail("NOPERM " + err.Error())
	}
	return err == nil
}

// A keyAction is an action on one key.
type keyAction struct{ action, name string }

// checkKey returns an error if the client lacks the right to perform action on a key. A command can
// run several times, but each denial is audited only once.
func (x *call) checkKey(action, name string) error {
	if err := x.denied[keyAction{action, name}]; err != nil {
		return err
	}
	err := x.who.Check(action, name)
	if err != nil {
		if x.denied == nil {
			x.denied = make(map[keyAction]error)
		}
		x.denied[keyAction{action, name}] = err
	}
	return err
}

// A client may use a key as the policy allows, and has an owner's rights on its own keys. A key is
// its own if the client knows the value and the same identity wrote it. The value alone proves
// nothing, because any client with a right to the key can read it. The exception is a value with
// several elements, which can belong to several identities (the readers of one lock, for example):
// there, knowing an element must suffice.

// mayRead returns an error reply if the client lacks the right to read a key. A client can always
// read and delete its own keys, because it can lose its right to a name while it holds the lock.
func (x *call) mayRead(k *seenKey) error {
	if k.identity != "" && x.who.Owns(k.identity) {
		return nil
	}
	if x.who.MayDo(actionRead, k.name) {
		return nil
	}
	action, hint := x.intent()
	if err := x.checkKey(action, k.name); err != nil {
		return data.Error("NOPERM " + err.Error() + hint)
	}
	return nil // the policy has just changed; every action's rights include reading
}

// intent returns the action whose rights suffice for the call. Every command first reads its keys,
// but a client that was denied SET NX must not be sent to ask for the right to read. The result
// does not depend on the keys, about which the client must learn nothing.
func (x *call) intent() (action, hint string) {
	if x.readOnly {
		return actionRead, ""
	}
	switch strings.ToLower(x.args[0]) {
	case "watch", "lockd.fence":
		return actionRead, ""
	case "del", "unlink", "getdel", "expire", "pexpire", "expireat", "pexpireat", "persist":
		return actionRemove, ""
	case "eval", "evalsha", "exec":
		return actionLock, ` ("read" suffices if it only reads the key)`
	}
	return actionLock, ""
}

// sentAny reports whether the client sent any of the names in a key's value as an argument or, if
// there is only one name, inside a script. A value can contain thousands of names, and other
// clients wait for the key during the search.
func (a *attempt) sentAny(names []string) bool {
	if len(names) == 1 && len(a.args) < fewArgs {
		return slices.Contains(a.args, names[0]) || a.mentions(names[0])
	}
	if a.sent == nil {
		a.sent = make(map[string]struct{}, len(a.args))
		for _, arg := range a.args {
			a.sent[arg] = struct{}{}
		}
	}
	sent := slices.ContainsFunc(names, func(name string) bool { _, sent := a.sent[name]; return sent })
	return sent || len(names) == 1 && a.mentions(names[0])
}

// Below fewArgs arguments, a linear search is faster than building a map.
const fewArgs = 64

// mentions reports whether one of the client's scripts contains text.
func (a *attempt) mentions(text string) bool {
	return text != "" && slices.ContainsFunc(a.sources, func(script string) bool { return strings.Contains(script, text) })
}

// owns reports whether the client has proven that it owns a key.
func (a *attempt) owns(k *seenKey) bool {
	names, oneHolder := data.HoldersOf(k.Value)
	return (!oneHolder || a.who.Owns(k.identity)) && a.sentAny(names)
}

// mayWrite reports whether the client may make the attempt's changes, and replies with an error if
// not.
func (a *attempt) mayWrite() bool {
	for i := range a.changes {
		c := &a.changes[i]
		was := &a.keys[i]
		action := actionLock
		if c.Effect == data.Keeps && !c.Transient {
			continue
		}
		if was.Held {
			another := actionRemove
			if c.Effect == data.Puts {
				another = actionReplace
			}
			if a.who.MayDo(another, c.Name) {
				continue
			}
			switch own := a.owns(was); {
			case own && c.Effect == data.Deletes && a.who.Owns(was.identity):
				continue
			case !own && !(c.Effect == data.Puts && data.Joins(was.Value, c.Value)):
				action = another
			}
		}
		if err := a.checkKey(action, c.Name); err != nil {
			hint := ""
			if action != actionLock && a.who.Owns(was.identity) {
				hint = ", unless the command names the key's value, as DELIFEQ does"
			}
			a.fail("NOPERM " + err.Error() + hint)
			return false
		}
	}
	return true
}

const errFenceAfterWrite = data.Error("LOCKD a transaction that writes a key has no token for it yet: " +
	"send LOCKD.FENCE after EXEC")

// fence implements LOCKD.FENCE key value, since Redis has no fencing tokens. It replies with the
// token, or with null if the value does not hold the lock. The token is a string because JavaScript
// loses precision above 2^53.
func fence(x *call) ([]string, step) {
	return x.args[1:2], func(a *attempt) (any, error) {
		if err := a.tx.Touch(x.args[1]); err != nil {
			return nil, err
		}
		k := a.seen(a.tx.Prefix + x.args[1])
		if a.tx.Wrote(k.name) {
			return nil, errFenceAfterWrite
		}
		if k.Foreign || !k.Held || !k.Has(func(text string) bool { return text == x.args[2] }) {
			return nil, nil
		}
		if k.token == unsettled {
			return a.round.futureToken(k.name), nil
		}
		return k.token.String(), nil
	}
}
