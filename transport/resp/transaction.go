package resp

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A transaction is a connection's WATCH and MULTI state. Only the reader goroutine uses it.
type transaction struct {
	watched   watchedKeys
	unguarded bool // a WATCH was refused, which a client with a pipeline learns too late
	begun     bool
	broken    bool // a command was rejected
	hidesKeys bool // a command declares no keys, and so could use any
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
	t.hidesKeys = t.hidesKeys || len(keys) == 0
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
	x.hidesKeys = t.hidesKeys || len(t.watched) > 0 // it also depends on the watched keys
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

// WATCH must notice every write, even one that leaves its key as it was. The state machine keeps
// little history, so EXEC checks two periods in two ways:
//
//   - From WATCH to EXEC's own read, it searches the node's recent changes. That read is
//     linearizable, and waits until the connection's earlier commands are committed.
//   - From that read to the commit, the state machine checks each key's token, and that no write
//     has been undone (api.Write.Since). If that fails, EXEC reruns, and its search decides.

// A watchedKey is a key as WATCH saw it. It has no value, because a new value has a new token.
type watchedKey struct {
	token api.Token // unsettled, which matches no key, until WATCH has succeeded
	until api.Instant
	taken bool
	at    api.Index // of the state that was read
}

// watchedKeys holds a connection's watched keys by lock name.
type watchedKeys map[string]*watchedKey

// watch implements WATCH key... It reads the keys after all earlier commands of the connection.
func watch(x *call) ([]string, step) {
	t := &x.conn.transaction
	keys := t.watch(x)
	if keys == nil {
		t.unguarded = true
		return nil, nil
	}
	return nil, func(a *attempt) (any, error) {
		if !a.round.latest {
			return nil, nil // it will rerun
		}
		for name, w := range keys {
			if w.token != unsettled { // an earlier WATCH has read it
				continue
			}
			v, err := a.readLock(name, true)
			if err != nil {
				return nil, err
			}
			k := keyIn(&v)
			*w = watchedKey{token: k.token, until: k.until, taken: k.isTaken(), at: v.Index}
		}
		return data.Status("OK"), nil
	}
}

// watch adds the call's keys to the watched ones and returns them, or replies with an error and
// returns nil.
func (t *transaction) watch(x *call) watchedKeys {
	if t.watched == nil {
		t.watched = make(watchedKeys)
	}
	keys := make(watchedKeys)
	for _, key := range x.args[1:] {
		name, err := data.LockName(x.prefix(), key)
		switch {
		case err != nil:
			x.fail(err.Error())
			return nil
		case t.watched[name] != nil:
		case !api.ValidName(name):
			x.fail(string(errNoName))
			return nil
		case len(t.watched) == watchedMax:
			x.fail(fmt.Sprintf("LOCKD a connection can watch at most %d keys", watchedMax))
			return nil
		case !x.retain(&t.kept, keyOverhead+len(name)):
			return nil
		default:
			t.watched[name] = &watchedKey{token: unsettled}
		}
		keys[name] = t.watched[name]
	}
	return keys
}

// areUnwritten reports whether the keys are known to be unwritten since WATCH, and makes that a
// condition of the attempt's commit. All WATCH commands must have finished.
func (keys watchedKeys) areUnwritten(a *attempt) (bool, error) {
	if len(keys) == 0 {
		return true, nil
	}
	//fault:watch-misses-its-round false
	if a.round.changes {
		return false, errUnsettled
	}
	a.round.needsLatest = true // a copy from before WATCH would look like a write
	oldest := lastIndex
	for name, was := range keys {
		if err := a.tx.TouchLock(name); err != nil {
			return false, err
		}
		now := a.seen(name)
		if now.token != was.token || now.isTaken() != was.taken || now.until != was.until {
			return false, nil
		}
		oldest = min(oldest, was.at)
	}
	for name := range keys {
		//fault:watch-ends-at-its-read skip
		a.seen(name).since = a.round.at + 1
	}
	//fault:watch-compares-only-states true
	if oldest >= a.round.at {
		return true, nil
	}
	return keys.haveNoChanges(a, oldest)
}

// errNoHistory is no null reply, after which a slow client of a busy cluster would retry forever.
const errNoHistory = data.Error("LOCKD too many changes since WATCH to tell whether its keys were written: " +
	"the transaction was discarded; send EXEC sooner after WATCH")

// haveNoChanges searches the changes from after a log entry to the attempt's read. If the node has
// discarded some, any of them could have been a write.
func (keys watchedKeys) haveNoChanges(a *attempt, after api.Index) (bool, error) {
	changes, err := a.conn.server.replay(max(after, 1)) // the first entry has none
	if err != nil {
		return false, errNoHistory
	}
	defer changes.Close()
	// The node records a change before any read can see it, so there is nothing to wait for.
	done, cancel := context.WithCancel(context.Background())
	cancel()
	buffer := make([]api.Change, 0, watchBatchSize)
	for after < a.round.at {
		batch, err := changes.Next(done, buffer)
		if err == done.Err() {
			return true, nil
		}
		if err != nil {
			return false, errNoHistory
		}
		for i := range batch {
			if c := &batch[i]; keys.areWrittenBy(c) {
				return false, nil
			}
		}
		if err := a.tx.Spend(len(batch) * int(changeReadTime/workTime)); err != nil {
			return false, err
		}
		after = batch[len(batch)-1].Index
	}
	return true, nil
}

const (
	watchBatchSize = 16                    // changes per read; most transactions follow their WATCH closely
	changeReadTime = 200 * time.Nanosecond // roughly, per change
)

// areWrittenBy reports whether a change is a write to one of the keys after its WATCH. The end of a
// hold need not count: either the key's token differs, or the hold began after WATCH.
func (keys watchedKeys) areWrittenBy(c *api.Change) bool {
	if c.Kind != api.ChangeGranted && c.Kind != api.ChangeExtended {
		return false
	}
	w := keys[c.Name]
	return w != nil && c.Index > w.at
}
