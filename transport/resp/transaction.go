package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A transaction is a connection's WATCH and MULTI state. Only the reader goroutine uses it.
type transaction struct {
	watched map[string]*seenKey // keys as WATCH saw them, without values: a new value has a new token
	begun   bool
	broken  bool // a command was rejected
	ordered bool // a command has no declared keys; see call.ordered
	keys    []string
	steps   []step
	args    []string // all its commands' arguments
	sources []string // the source of its scripts
	size    int      // bytes in both, and in early replies
	kept    int      // its share of conn.kept
}

// end discards the transaction.
func (t *transaction) end(c *conn) {
	c.forget(&t.kept, t.kept)
	*t = transaction{}
}

// inTransaction handles MULTI, the commands queued after it, DISCARD and UNWATCH. It returns false
// for anything else.
func (c *conn) inTransaction(x *call, name string, k command) bool {
	t := &c.transaction
	switch {
	case name == "reset" || name == "quit":
		t.end(c)
		return false
	case name == "multi" && !t.begun:
		t.begun = true
		x.status("OK")
	case name == "multi":
		x.fail("ERR MULTI calls can not be nested")
	case name == "discard" && t.begun, name == "unwatch" && !t.begun:
		t.end(c)
		x.status("OK")
	case name == "exec" && !t.begun, name == "discard":
		x.fail(fmt.Sprintf("ERR %s without MULTI", strings.ToUpper(name)))
	case !t.begun || name == "exec":
		return false
	case k.arity == 0:
		x.fail(string(data.UnknownCommand(x.args[0])))
		t.broken = true
	case k.plan == nil && !k.early, name == "watch", len(t.steps) == argsMax, len(t.keys) > transactionKeysMax,
		t.size > commandSizeMax:
		x.fail(fmt.Sprintf("LOCKD '%.64s' is not supported between MULTI and EXEC, or the transaction is too large",
			x.args[0]))
		t.broken = true
	case !k.accepts(len(x.args)):
		x.fail(fmt.Sprintf("ERR wrong number of arguments for '%s' command", name))
		t.broken = true
	case !x.allowed(actionOther), !x.retain(&t.kept, sizeOf(x.args)):
		t.broken = true
	case k.early:
		k.run(x)
		if x.failure.IsRefusal() {
			t.broken = true
			break
		}
		reply := encoded(x.bytes)
		x.bytes = nil
		t.steps, t.size = append(t.steps, func(*attempt) (any, error) { return reply, nil }), t.size+len(reply)
		x.status("QUEUED")
	default:
		keys, do := k.plan(x)
		t.broken = t.broken || do == nil
		if do != nil {
			t.ordered = t.ordered || len(keys) == 0
			t.keys = append(t.keys, keys...)
			t.steps = append(t.steps, do)
			t.args = append(t.args, x.args...)
			for _, text := range append(x.sources, x.args...) {
				t.size += len(text)
			}
			if len(x.sources) > 0 && !slices.Contains(t.sources, x.sources[0]) {
				t.sources = append(t.sources, x.sources...)
			}
			x.status("QUEUED")
		}
	}
	return true
}

// watch implements WATCH key... It reads the keys after all earlier commands of the connection.
func watch(x *call) ([]string, step) {
	t := &x.conn.transaction
	if t.watched == nil {
		t.watched = make(map[string]*seenKey)
	}
	var keys []*seenKey
	for _, key := range x.args[1:] {
		name := x.prefix() + key
		if len(t.watched) >= api.WritesMax/2 || !api.ValidName(name) {
			x.fail("LOCKD this key cannot be watched")
			return nil, nil
		}
		k := t.watched[name]
		if k == nil {
			if !x.retain(&t.kept, keyOverhead+len(name)) {
				return nil, nil
			}
			k = &seenKey{name: name, token: unsettled} // matches no key, so EXEC has no effect if WATCH fails
			t.watched[name] = k
		}
		keys = append(keys, k)
	}
	return nil, func(a *attempt) (any, error) {
		if !a.round.latest {
			return nil, nil // it will rerun
		}
		for _, k := range keys {
			if k.token != unsettled { // an earlier WATCH has read it
				continue
			}
			v, err := a.readLock(k.name, true)
			if err != nil {
				return nil, err
			}
			*k = keyIn(&v)
			if a.mustRecall(k) { // EXEC recalls it, and finds it changed if it is in use
				*k = seenKey{name: k.name}
			}
			k.Value = ""
		}
		return data.Status("OK"), nil
	}
}

// exec implements EXEC. The commands take effect atomically, or the reply is null if a watched key
// has changed.
func exec(x *call) ([]string, step) {
	c := x.conn
	c.transferCharge(x.slot, &c.transaction.kept)
	t := c.transaction
	c.transaction = transaction{}
	if t.broken {
		x.fail("EXECABORT Transaction discarded because of previous errors.")
		return nil, nil
	}
	x.args, x.sources = append(x.args, t.args...), t.sources
	x.ordered = t.ordered || len(t.watched) > 0 // it also depends on the watched keys
	return t.keys, func(a *attempt) (any, error) {
		prefix := a.tx.Prefix
		a.tx.Prefix = ""
		for name, was := range t.watched { // all WATCH commands have finished
			if err := a.tx.Touch(name); err != nil {
				return nil, err
			}
			now := a.seen(name)
			if now.token != was.token || now.isTaken() != was.isTaken() || now.until != was.until {
				return nil, nil
			}
			now.watched = true
		}
		a.tx.Prefix = prefix
		replies := make([]any, 0, len(t.steps))
		for _, do := range t.steps {
			reply, err := do(a)
			if err != nil {
				return nil, err
			}
			replies = append(replies, reply)
		}
		return replies, nil
	}
}
