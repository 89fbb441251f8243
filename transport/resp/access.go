package resp

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/resp/data"
	"github.com/lockd-io/lockd/transport/service"
	"github.com/lockd-io/lockd/transport/usage"
)

// protocolName is that of this package in the audit log.
const protocolName = "Redis"

// The actions of access.Needs.
const (
	actionSpeak   = "any other command"
	actionScript  = "run a script"
	actionRead    = "read a key"
	actionLock    = "write a key that is free or one's own"
	actionReplace = "write a key of another"
	actionRemove  = "delete a key of another, or set its end"
)

// identify sets who the client is, and whether it may send other commands than those to say so.
func (c *conn) identify(who *access.Caller) {
	c.who.Store(who)
	c.countFor(c.server.service.Usage.Of(who.IdentityOrAddress()))
	c.refused = service.Admit(who, usage.Urgent)
	c.trust(who.Known())
}

// identity is whom the call is counted for.
func (x *call) identity() string { return x.who.IdentityOrAddress() }

// login answers if a password is wrong. With a policy, it is the token of an identity, and the user does not matter.
func (x *call) login(user, password string) bool {
	c := x.conn
	who, check := c.who.Load(), c.server.authenticate
	known := false
	switch {
	case who.HasPolicy():
		who = who.With(password)
		known = password != "" && who.Check("login") == nil
	case check != nil:
		known, who = check(user, password), who.Proven()
	default:
		known = user == "default" // as a Redis server without a password
	}
	if !known {
		x.fail("WRONGPASS invalid username-password pair or user is disabled.")
		return false
	}
	c.identify(who)
	return true
}

// allowed answers if the client may not do an action with the call's names.
func (x *call) allowed(action string) bool {
	err := x.who.Check(action, x.names...)
	if err != nil {
		x.fail("NOPERM " + err.Error())
	}
	return err == nil
}

// A keyAction is an action on one key.
type keyAction struct{ action, name string }

// checkKey returns an error if the client lacks the right to an action on a key. A command can run
// several times, but each of its refusals is in the audit log once.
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

// A client may do with a key what it has a right to, and with its own what its owner may. Its own is one
// whose value it knows, and that was written by the same identity: every client with a right to a key may
// read it, so the value alone proves nothing. (A value with several elements can be of several clients, with
// different identities, such as readers of one lock. There the value has to do.)

// mayRead returns an error reply if the client may not see a key. It may always see its own, and delete it:
// it can lose its right to a name while it holds a lock.
func (x *call) mayRead(k *seenKey) error {
	if k.identity != "" && x.who.Owns(k.identity) {
		return nil
	}
	if err := x.checkKey(actionRead, k.name); err != nil {
		return data.Error("NOPERM " + err.Error())
	}
	return nil
}

// says reports whether the client has sent any of the names in a key's value: as a word of its command or, if
// there is only one, within a script. A value can have thousands, and all of them are searched while others wait
// for the key.
func (a *attempt) says(names []string) bool {
	if len(names) == 1 && len(a.words) < fewWords {
		return slices.Contains(a.words, names[0]) || a.mentions(names[0])
	}
	if a.sent == nil {
		a.sent = make(map[string]struct{}, len(a.words))
		for _, word := range a.words {
			a.sent[word] = struct{}{}
		}
	}
	sent := slices.ContainsFunc(names, func(name string) bool { _, sent := a.sent[name]; return sent })
	return sent || len(names) == 1 && a.mentions(names[0])
}

// fewWords are searched faster than put into a map.
const fewWords = 64

// mentions reports whether a script of the client contains a text.
func (a *attempt) mentions(text string) bool {
	return text != "" && slices.ContainsFunc(a.said, func(script string) bool { return strings.Contains(script, text) })
}

// owns reports whether the client has shown that a key is its own. That of a person who holds the lock by hand is not.
func (a *attempt) owns(k *seenKey) bool {
	n, _ := admin.NoteOf(&fsm.HolderView{Owner: k.Value})
	if n.Operation == admin.NoteByHand {
		return false
	}
	names, oneHolder := data.HoldersOf(k.Value)
	return (!oneHolder || a.who.Owns(k.identity)) && a.says(names)
}

// mayWrite answers if the client may not make of the keys what it has.
func (a *attempt) mayWrite() bool {
	if !a.who.HasPolicy() {
		return true
	}
	for i := range a.changes {
		c, was, action := &a.changes[i], &a.keys[i], actionLock
		if c.Effect == data.Keeps {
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

// fence is LOCKD.FENCE key value: the token of the hold, as a string, because numbers above 2^53 lose digits in JavaScript; null if the value does not
// hold the lock. Redis has no tokens, so clients of it need a command of its own for them.
func fence(x *call) ([]string, step) {
	return x.words[1:2], func(a *attempt) (any, error) {
		if err := a.tx.Touch(x.words[1]); err != nil {
			return nil, err
		}
		k := a.seen(a.tx.Prefix + x.words[1])
		if k.token == unsettled {
			return nil, errUnsettled
		}
		if k.Foreign || !k.Held || !k.Has(func(text string) bool { return text == x.words[2] }) {
			return nil, nil
		}
		return k.token.String(), nil
	}
}
