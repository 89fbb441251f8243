package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A transaction is a connection's WATCH and MULTI state. Only the reader goroutine uses it.
type transaction struct {
	watched   watchedKeys
	unguarded bool // a WATCH was refused, which a client with a pipeline learns too late
	begun     bool
	broken    bool // a command was rejected
	solitary  bool // a command has no declared keys; see call.solitary
	keys      []string
	steps     []step
	args      []string // all its commands' arguments
	sources   []string // the source of its scripts
	size      int      // bytes in both, and in early replies
	kept      int      // its share of conn.kept
}

// end discards the transaction.
func (t *transaction) end(c *conn) {
	c.forget(&t.kept, t.kept)
	*t = transaction{}
}

// reject replies with an error that makes the EXEC of a begun transaction fail.
func (x *call) reject(text string) {
	t := &x.conn.transaction
	t.broken = t.begun
	x.fail(text)
}

// inTransaction handles MULTI, the commands queued after it, DISCARD and UNWATCH. It returns false
// for anything else. The command must accept its number of arguments.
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
	case name == "watch":
		x.fail("ERR WATCH inside MULTI is not allowed")
	case k.plan == nil && !k.early:
		x.reject(fmt.Sprintf("LOCKD '%s' is not supported between MULTI and EXEC: send it before MULTI", name))
	case len(t.steps) == argsMax, len(t.keys) > transactionKeysMax, t.size > commandSizeMax:
		x.reject("LOCKD the transaction is too large: see " + docs.At + "docs/reference/redis-protocol.md#limits")
	case !x.allowed(actionOther), !x.retain(&t.kept, sizeOf(x.args)), !t.add(x, k):
		t.broken = true
	default:
		x.status("QUEUED")
	}
	return true
}

// add queues a command. If it returns false, it has replied with an error.
func (t *transaction) add(x *call, k command) bool {
	var keys []string
	var do step
	if k.early {
		k.run(x)
	} else {
		keys, do = k.plan(x)
	}
	if do == nil {
		if x.failure != "" && !waitsForExec(x.failure) {
			return false
		}
		reply := encoded(x.bytes)
		x.bytes = nil
		t.steps = append(t.steps, func(*attempt) (any, error) { return reply, nil })
		t.size += len(reply)
		return true
	}
	t.solitary = t.solitary || len(keys) == 0
	t.keys = append(t.keys, keys...)
	t.steps = append(t.steps, do)
	t.args = append(t.args, x.args...)
	for _, text := range append(x.sources, x.args...) {
		t.size += len(text)
	}
	if len(x.sources) > 0 && !slices.Contains(t.sources, x.sources[0]) {
		t.sources = append(t.sources, x.sources...)
	}
	return true
}

// waitsForExec reports whether an error is one element of EXEC's reply, and lets the other commands
// run. Redis treats NOSCRIPT in that way too, but here the client might have loaded the script into
// another node, and half of a transaction could leave a lock without an expiry.
func waitsForExec(failure data.Error) bool {
	subcommandArity := strings.HasPrefix(string(failure), "ERR wrong number of arguments for 'script|")
	return strings.HasPrefix(string(failure), "ERR ") && !subcommandArity
}

// exec implements EXEC. The commands take effect atomically, or the reply is null if a watched key
// has been written.
func exec(x *call) ([]string, step) {
	c := x.conn
	c.transferCharge(x.slot, &c.transaction.kept)
	t := c.transaction
	c.transaction = transaction{}
	switch {
	case t.broken:
		x.fail("EXECABORT Transaction discarded because of previous errors.")
		return nil, nil
	case t.unguarded:
		x.fail("LOCKD the transaction was discarded because its WATCH was refused")
		return nil, nil
	}
	x.args, x.sources = append(x.args, t.args...), t.sources
	x.solitary = t.solitary || len(t.watched) > 0 // it also depends on the watched keys
	return t.keys, func(a *attempt) (any, error) {
		if unwritten, err := t.watched.areUnwritten(a); !unwritten {
			return data.NullArray{}, err
		}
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
