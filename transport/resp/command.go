package resp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A command describes a Redis command.
type command struct {
	arity int // including the name; if negative, at least -arity
	// run replies synchronously, in connection order.
	run func(*call)
	// plan is set for commands with keys. It returns the keys and the step to run on them, or a nil
	// step if it has already replied.
	plan func(*call) (keys []string, do step)
	// waits marks a blocking command, which reruns until its reply is not null or it times out.
	waits bool
	// batchable marks a command that waits for nothing but its one script, if it has one.
	batchable bool
	// keys holds the first and last key position and the stride, as in data.Command.
	keys [3]int
	// early marks a keyless command that runs on arrival between MULTI and EXEC. EXEC returns its
	// reply.
	early bool
	// beforeAuth marks a command that is allowed before authentication.
	beforeAuth bool
}

// accepts reports whether the command can have n arguments, including its name.
func (k *command) accepts(n int) bool { return n == k.arity || k.arity < 0 && n >= -k.arity }

// A step is what a command does in a transaction.
type step func(*attempt) (reply any, err error)

// A call is one execution of a command.
type call struct {
	conn        *conn
	who         *access.Caller // the client at arrival; a later command can change conn.who
	slot        *replySlot     // separate, since it outlives the call until earlier replies are sent
	database    int
	args        []string  // the command name and its arguments
	sources     []string  // the source of its scripts
	firstSource [1]string // backing array for the first script
	names       []string  // lock names: the keys with their database prefix
	arrived     time.Time
	expires     api.Instant     // the command has no effect after this machine time
	postponed   api.Duration    // how far resume has moved expires
	ctx         context.Context // bounds the wait for a leader
	reply
	failure      data.Error // the error that has ended the call, if any
	failedScript string     // the SHA-1 of the script that caused it, if any

	at      api.Index // the log entry up to which the reply reflects all changes
	validAt api.Index // replaces at for key tracking, unless it is 0: see validUntil
	didRead bool      // it has read its keys
	wrote   []string  // the tracked keys to which it has made the last change in the entry after at
	quiet   bool      // the outcome is unknown: close the connection without a reply

	// For commands with keys:
	do        step
	lua       *script.Call         // nil unless it is EVAL or EVALSHA
	waits     bool                 // see command
	blocked   bool                 // it has begun to wait
	batchable bool                 // see command
	hidesKeys bool                 // it is an EXEC that depends on keys beyond its names
	undo      func(reply any) step // pushes a popped item back; nil if the command pops nothing
	undoes    bool                 // the node runs it to push an item back
	taker
	turnTaker
	readOnly, tracks bool             // the command only reads; the connection tracks keys
	runs             *usage.Semaphore // the one it has entered; nil after leaving
	entry            *entry           // nil until it is its connection's first command, or in a group

	denied map[keyAction]error // denials already in the audit log
}

// servedCommands returns the supported commands by lowercase name.
func servedCommands() map[string]command {
	all := map[string]command{
		"eval":        {arity: -3, plan: eval, batchable: true},
		"evalsha":     {arity: -3, plan: evalsha, batchable: true},
		"exec":        {arity: 1, plan: exec},
		"scan":        {arity: -2, plan: scan},
		"lockd.fence": {arity: 3, plan: fence, keys: [3]int{1, 1, 1}},
		"blpop": {
			arity: -3, plan: takeFirst("lpop"), waits: true, keys: [3]int{1, -2, 1},
		}, "brpop": {arity: -3, plan: takeFirst("rpop"), waits: true, keys: [3]int{1, -2, 1}},
		"brpoplpush": {
			arity: 4, plan: withoutTimeout("rpoplpush"), waits: true, keys: [3]int{1, 2, 1},
		}, "blmove": {arity: 6, plan: withoutTimeout("lmove"), waits: true, keys: [3]int{1, 2, 1}},
		"watch": {arity: -2, plan: watch, keys: [3]int{1, -1, 1}}, "script": {arity: -2, run: scriptCommand, early: true},
		"ping": {arity: -1, run: ping, early: true}, "echo": {arity: 2, run: echo, early: true},
		"quit":  {arity: -1, run: quit, beforeAuth: true},
		"hello": {arity: -1, run: hello, beforeAuth: true}, "auth": {arity: -2, run: auth, beforeAuth: true},
		"select": {arity: 2, run: selectDatabase}, "client": {arity: -2, run: client}, "info": {arity: -1, run: info},
		"command": {arity: -1, run: commands}, "config": {arity: -2, run: config},
		"cluster": {arity: -2, run: cluster}, "sentinel": {arity: -2, run: sentinel}, "role": {arity: 1, run: role},
		"wait":      {arity: 3, run: await},
		"subscribe": {arity: -2, run: subscribe}, "unsubscribe": {arity: -1, run: unsubscribe}, "psubscribe": {arity: -2,
			run: psubscribe}, "punsubscribe": {arity: -1, run: punsubscribe}, "reset": {arity: 1, run: reset, beforeAuth: true},
		"readonly": {arity: 1, run: ok}, "readwrite": {arity: 1, run: ok},
		"multi": {arity: 1}, "discard": {arity: 1}, "unwatch": {arity: 1, run: ok, early: true}, // see inTransaction
	}
	for _, name := range data.Names() {
		c, _ := data.Find([]string{name})
		all[name] = command{
			arity: c.Arity, keys: [3]int{c.First, c.Last, c.Step}, batchable: true,
			plan: func(x *call) ([]string, step) { return c.Keys(x.args), x.runOwn },
		}
	}
	return all
}

// runOwn runs the call's own command.
func (x *call) runOwn(a *attempt) (any, error) { return a.run(x.args...) }

// dispatch replies to a command or starts it. It runs on the reader goroutine.
func (c *conn) dispatch(args []string, now time.Time) {
	arrived, expires := c.arrival(now)
	x := &call{
		conn: c, who: c.who.Load(), database: c.database, args: args, reply: reply{version: c.version}, expires: expires,
		arrived: arrived, slot: &replySlot{size: sizeOf(args), meter: c.reader.meter},
	}
	c.expect(x.slot)
	name := strings.ToLower(args[0])
	k, known := c.server.commands[name]
	if c.admission != unauthenticated && c.refused == nil && !k.beforeAuth { // otherwise it might authenticate the client
		x.runs = &c.account.Running
		c.unread.waited += x.runs.Enter()
	}
	c.unread.add(arrived, expires)
	started := false
	defer func() {
		if !started {
			x.leave()
		}
	}()
	x.ctx = c.server.commandContext(now)
	switch {
	case c.refused != nil && !(known && k.beforeAuth): // it can still log in as an identity with its own quota
		c.quit()
		x.fail("ERR max number of clients reached: " + c.refused.Error())
	case c.admission == unauthenticated && !(known && k.beforeAuth):
		x.fail("NOAUTH Authentication required.")
	case c.admission == misdirected:
		x.fail("LOCKD " + phrase.IsNode + ", not a Redis server: use a lockd:// URL")
	case c.reader.excess != nil:
		c.transaction.unguarded = c.transaction.unguarded || name == "watch"
		x.reject(c.reader.excessReply())
	case !known:
		x.reject(unknownCommand(args[0]))
	case !k.accepts(len(args)) && name == "exec":
		c.transaction.end(c)
		x.fail("EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command")
	case !k.accepts(len(args)):
		x.reject(fmt.Sprintf("ERR wrong number of arguments for '%s' command", name))
	case c.isOnlySubscriber() && !isForSubscribers(name):
		x.fail(fmt.Sprintf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "+
			"are allowed in this context", name))
	case c.inTransaction(x, name, k):
	case !k.beforeAuth && !x.allowed(actionOther):
	case k.plan == nil:
		k.run(x)
	default:
		if keys, do := k.plan(x); do != nil {
			x.do = do
			x.waits = k.waits
			x.batchable = k.batchable
			started = true
			x.start(keys)
			return
		}
	}
	x.leave()
	x.finish()
}

// leave lets the next command of the client's identity run.
func (x *call) leave() {
	if x.runs != nil {
		x.runs.Leave()
		x.runs = nil
	}
}

// sizeOf estimates the memory that a command uses until it has a reply.
func sizeOf(args []string) int {
	size := callOverhead
	for _, arg := range args {
		size += len(arg) + argOverhead
	}
	return size
}

// start runs a command with keys in a batch or in its own goroutine, if the client may use the
// keys.
func (x *call) start(keys []string) {
	x.names = keys
	if x.database != 0 {
		x.names = make([]string, len(keys))
		for i, key := range keys {
			x.names[i] = x.prefix() + key
		}
	}
	x.readOnly = data.IsReadOnly(x.args[0])
	if x.readOnly && !x.allowed(actionRead) {
		x.leave()
		x.finish()
		return
	}
	c := x.conn
	x.tracks = c.tracking
	x.batchable = x.batchable && !x.arrived.Before(c.unread.until) // the batch would expire with it
	switch {
	case !c.begin(x):
	case c.reader.from.Buffered() > 0: // the reader will have added to its group by then
		c.server.workers.Go(x.startGroup)
	default:
		c.server.enqueue(x.prepare().self[:])
		if x.mayBatch() {
			c.server.gather(x)
		} else {
			c.server.workers.Go(x.run)
		}
	}
}

// run executes the connection's first command, which is in the key queues. It sends the replies of
// all commands of its group that have finished with it.
func (x *call) run() {
	c, e := x.conn, x.entry
	defer c.server.service.Panics.Contain(protocolName, c.abort)
	finished := e.self[:]
	defer func() { c.running.Add(-len(finished)) }()
	finished = x.finishGroup()
	for _, m := range slices.Backward(finished) { // so that the replies take one write
		m.sendReply()
	}
	c.reclaim()
}

// finishGroup returns the commands of the call's group that have an outcome once it has one itself.
// It then starts the connection's next command, which must not wait for the client to read replies.
func (x *call) finishGroup() (finished []*entry) {
	c, e := x.conn, x.entry
	n, abandon := 1, true // in case of a panic
	defer func() {
		x.leave()
		c.end(n, abandon)
	}()
	e.complete()
	x.leave()
	if e.ok && x.waits && isNull(e.result) {
		e.result, e.ok = x.await(x.do)
	}
	for n < len(e.group) && e.group[n].finished {
		n++
	}
	finished = e.group[:n]
	for _, m := range finished {
		for _, name := range m.trackedNames() {
			wrote := m.validAt == 0 && slices.Contains(m.wrote, name)
			c.server.hub.tracking.record(c, name, cmp.Or(m.validAt, m.at), m.didRead, wrote)
		}
	}
	abandon = slices.ContainsFunc(finished, func(m *entry) bool { return m.quiet }) || x.waits && c.isBroken()
	return finished
}

// sendReply encodes and sends the outcome of a finished command.
func (e *entry) sendReply() {
	if e.ok {
		e.takes(e.result)
		e.bytes = slices.Grow(e.bytes, replySize(e.result))
		e.value(e.result)
	}
	if e.quiet {
		e.bytes = nil
	}
	e.slot.tracked = e.trackedNames()
	e.finish()
}

// trackedNames returns the call's keys if its connection tracks them.
func (x *call) trackedNames() []string {
	if !x.tracks {
		return nil
	}
	return x.names
}

// renew resets the call's expiry and deadline as if it had just arrived.
func (x *call) renew() {
	x.arrived = time.Now()
	x.expires, x.ctx = x.conn.server.service.Expiry(x.conn.ctx), x.conn.server.commandContext(x.arrived)
}

func (x *call) prefix() string { return data.PrefixOf(x.database) }

// write commits writes to the state machine. It waits while the cluster has no leader or is
// overloaded, because most clients would lose a lock on an error or a closed connection. again
// means that the previous attempt hit a conflict.
func (s *server) write(
	ctx context.Context, identity string, writes []api.Write, expires api.Instant, again bool,
) (api.Result, error) {
	write := s.service.Agent.Write
	if again {
		write = s.service.Agent.WriteAgain
	}
	for n := 0; ; n++ {
		r, err := write(ctx, identity, writes, expires)
		overloaded := errors.Is(err, backend.ErrOverloaded) && !errors.Is(err, backend.ErrUnknown)
		if !overloaded || !wait.For(ctx, nil, backend.PauseAfter(err, n)) {
			return r, err
		}
	}
}

// refused replies with the error for a command that the state machine has definitively rejected.
func (x *call) refused(r api.Result) {
	if r.Status == api.StatusLate {
		x.fail("TRYAGAIN " + backend.ErrorOf(r).Error())
		return
	}
	x.fail("LOCKD refused: " + backend.ErrorOf(r).Error())
}

// readLock reads a lock from the local state, or from the latest state if latest is set.
func (x *call) readLock(name string, latest bool) (backend.View, error) {
	return x.inspect(backend.Query{Name: name, Stale: !latest, Optimistic: true, Brief: true})
}

func (x *call) inspect(q backend.Query) (backend.View, error) {
	for n := 0; ; n++ {
		v, err := x.conn.server.service.Inspect(x.ctx, q)
		if err == nil || errors.Is(err, backend.ErrClosed) || !wait.For(x.ctx, nil, backend.PauseAfter(err, n)) {
			return v, err
		}
	}
}

// failWith replies with the error that ended the command, unless the client has disconnected or the
// node is stopping.
func (x *call) failWith(err error) {
	reply := data.Error("TRYAGAIN " + err.Error())
	if errors.Is(err, errTooMany) {
		reply = data.Error("LOCKD " + err.Error())
	} else if !errors.As(err, &reply) { // the command itself is not at fault
		x.quiet = errors.Is(err, backend.ErrClosed) || x.conn.ctx.Err() != nil
	}
	x.fail(string(reply))
}

// commands implements COMMAND, from which Redis Cluster clients learn key positions.
func commands(x *call) {
	known := x.conn.server.commands
	names, sub := slices.Sorted(maps.Keys(known)), "info"
	if len(x.args) > 1 {
		sub = strings.ToLower(x.args[1])
	}
	switch {
	case sub == "count" && len(x.args) == 2:
		x.value(len(names))
	case sub == "list" && len(x.args) == 2:
		x.bulks(names)
	case sub == "docs":
		x.mapHeader(0)
	case sub == "getkeys" && len(x.args) > 2:
		x.getKeys(x.args[2:])
	case sub == "info" && len(x.args) > 2+len(names): // the reply would be out of proportion
		x.fail("LOCKD too many command names: omit them to list all commands")
	case sub == "info":
		if len(x.args) > 2 {
			names = x.args[2:]
		}
		x.array(len(names))
		for _, name := range names {
			name = strings.ToLower(name)
			if k, found := known[name]; found {
				x.value(k.describe(name))
			} else {
				x.null()
			}
		}
	default:
		x.failSubcommand()
	}
}

// isScript reports whether a command's keys follow a script and their number.
func isScript(name string) bool { return name == "eval" || name == "evalsha" }

// describe returns a command's entry in the reply to COMMAND: its name, arity, flags, three key
// positions, ACL categories, tips, key specifications and subcommands.
func (k *command) describe(name string) []any {
	first, last, stride := k.keys[0], k.keys[1], k.keys[2]
	var flags, specs data.Set
	use := data.Set{data.Status("RW"), data.Status("access"), data.Status("update")}
	if data.IsReadOnly(name) {
		flags, use = data.Set{data.Status("readonly")}, data.Set{data.Status("RO"), data.Status("access")}
	}
	specify := func(index int, kind string, find data.Map) {
		specs = append(specs, data.Map{
			"flags", use,
			"begin_search", data.Map{"type", "index", "spec", data.Map{"index", index}},
			"find_keys", data.Map{"type", kind, "spec", find},
		})
	}
	switch {
	case last < 0:
		specify(first, "range", data.Map{"lastkey", last, "keystep", stride, "limit", 0})
	case first > 0:
		specify(first, "range", data.Map{"lastkey", last - first, "keystep", stride, "limit", 0})
	}
	if c := (data.Command{Name: name}); isScript(name) || c.HasKeyCount() {
		flags = data.Set{data.Status("movablekeys")}
		specify(2, "keynum", data.Map{"keynumidx", 0, "firstkey", 1, "keystep", 1})
	}
	return []any{name, k.arity, flags, first, last, stride, data.Set{}, data.Set{}, specs, data.Set{}}
}

// getKeys implements COMMAND GETKEYS.
func (x *call) getKeys(args []string) {
	name := strings.ToLower(args[0])
	k, known := x.conn.server.commands[name]
	switch {
	case !known:
		x.fail("ERR Invalid command specified")
	case !k.accepts(len(args)):
		x.fail("ERR Invalid number of arguments specified for command")
	case isScript(name):
		n, err := strconv.Atoi(args[2])
		if err != nil || n < 0 || n > len(args)-3 {
			n = 0
		}
		x.bulks(args[3 : 3+n])
	case k.keys[0] == 0:
		x.fail("ERR The command has no key arguments")
	default:
		positions := data.Command{Name: name, First: k.keys[0], Last: k.keys[1], Step: k.keys[2]}
		x.bulks(positions.Keys(args))
	}
}

// bulks encodes an array of strings.
func (r *reply) bulks(all []string) {
	r.array(len(all))
	for _, text := range all {
		r.bulk(text)
	}
}
