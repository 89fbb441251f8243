package resp

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/resp/data"
	"github.com/lockd-io/lockd/transport/usage"
)

// A command is one command of the protocol, other than those of package data.
type command struct {
	words int // how many it has, with its name; at least -words if negative
	// run answers at once, in the order of the connection.
	run func(*call)
	// plan is for commands with keys: it returns them, and what is done with them. If that is nil, it has answered.
	plan func(*call) (keys []string, do step)
	// waits: if the reply is null, the command waits until it is another one, or its time is up.
	waits bool
	// keys are the positions of the first and the last one, and the step between them, as in data.Command.
	keys [3]int
	// early: between MULTI and EXEC it runs when it arrives, and EXEC has its reply. It is about no key.
	early bool
	// beforeAuth: clients may send it before they have authenticated.
	beforeAuth bool
}

// A step is what a command does in a transaction.
type step func(*attempt) (reply any, err error)

// A call is one execution of a command.
type call struct {
	conn     *conn
	who      *access.Caller // its client when it arrived: a later command can change that
	place    *answer        // by itself: it is needed until earlier commands are answered, the rest of a call is not
	database int
	words    []string        // the command's
	said     []string        // the texts of its scripts
	text     [1]string       // memory of the first one
	names    []string        // of locks: the keys in their database
	expires  fsm.Instant     // after this machine time the command has no effect
	ctx      context.Context // until it ends the command waits for a leader
	reply
	at              fsm.Index // of the entry of the log that the answer comes from
	looked, changed bool      // it has read, or changed, its keys
	quiet           bool      // no reply: the outcome is not known, and the connection ends

	// For commands with keys:
	do      step
	waits   bool // see command
	ordered bool // it runs after all earlier commands of the connection, and before all later ones: see stage
	stage   *stage
	undo    func(reply any) step // puts back what the reply takes from a list; nil if it takes nothing
	taker
	looks, tracks bool            // it only reads; the connection tracks keys
	runs          *usage.Gate     // that it has entered; nil once it has left
	entry         *entry          // in the queues of the keys, if it has entered them when it arrived
	queued        bool            // the same, as long as later ones can rely on that; guarded by conn.mu
	before        []chan struct{} // closed when earlier ones for the same keys have ended
	over          chan struct{}   // closed when this one has ended, or nil; guarded by conn.mu

	denied map[keyAction]error // refusals that are already in the audit log
}

// servedCommands are the known commands, by their names in lower case.
func servedCommands() map[string]command {
	all := map[string]command{
		"eval": {words: -3, plan: eval}, "evalsha": {words: -3, plan: evalsha}, "exec": {words: 1, plan: exec}, "lockd.fence": {words: 3, plan: fence, keys: [3]int{1, 1, 1}},
		"blpop": {words: -3, plan: takeFirst("lpop"), waits: true, keys: [3]int{1, -2, 1}}, "brpop": {words: -3, plan: takeFirst("rpop"), waits: true, keys: [3]int{1, -2, 1}},
		"brpoplpush": {words: 4, plan: withoutTimeout("rpoplpush"), waits: true, keys: [3]int{1, 2, 1}}, "blmove": {words: 6, plan: withoutTimeout("lmove"), waits: true, keys: [3]int{1, 2, 1}},
		"watch": {words: -2, plan: watch, keys: [3]int{1, -1, 1}}, "script": {words: -2, run: scriptCommand, early: true},
		"ping": {words: -1, run: ping, early: true}, "echo": {words: 2, run: echo, early: true}, "quit": {words: -1, run: quit, beforeAuth: true},
		"hello": {words: -1, run: hello, beforeAuth: true}, "auth": {words: -2, run: auth, beforeAuth: true},
		"select": {words: 2, run: selectDatabase}, "client": {words: -2, run: client}, "info": {words: -1, run: info},
		"command": {words: -1, run: commands}, "config": {words: -2, run: config},
		"cluster": {words: -2, run: cluster}, "sentinel": {words: -2, run: sentinel}, "role": {words: 1, run: role}, "wait": {words: 3, run: await},
		"subscribe": {words: -2, run: subscribe}, "unsubscribe": {words: -1, run: unsubscribe}, "psubscribe": {words: -2, run: psubscribe}, "punsubscribe": {words: -1, run: punsubscribe}, "reset": {words: 1, run: reset, beforeAuth: true},
		"readonly": {words: 1, run: ok}, "readwrite": {words: 1, run: ok},
	}
	for _, name := range data.Names() {
		c, _ := data.Find([]string{name})
		all[name] = command{words: c.Words, keys: [3]int{c.First, c.Last, c.Step}, plan: func(x *call) ([]string, step) { return c.Keys(x.words), x.runAlone }}
	}
	return all
}

// runAlone runs the call's own command.
func (x *call) runAlone(a *attempt) (any, error) { return a.run(x.words...) }

// dispatch answers a command, or starts it. It is called by the goroutine that reads.
func (c *conn) dispatch(words []string) {
	expires := c.expiry()
	x := &call{
		conn: c, who: c.who.Load(), database: c.database, words: words, reply: reply{version: c.version}, expires: expires,
		place: &answer{size: sizeOf(words)},
	}
	c.expect(x.place)
	name := strings.ToLower(words[0])
	k, known := c.server.commands[name]
	if c.trusted && c.refused == nil && !k.beforeAuth { // otherwise it may be how the client gets an identity of its own
		x.runs = &c.account.Running
		c.unread.waited += x.runs.Enter()
	}
	c.unread.add(expires)
	started := false
	defer func() {
		if !started {
			x.leave()
		}
	}()
	x.ctx = c.server.patience()
	switch {
	case c.refused != nil && !(known && k.beforeAuth): // it may still log in as an identity with a quota of its own
		c.quit = true
		x.fail("ERR max number of clients reached: " + c.refused.Error())
	case !c.trusted && !(known && k.beforeAuth):
		x.fail("NOAUTH Authentication required.")
	case c.misled:
		x.fail("LOCKD this is a node of lockd, not a Redis server: use a URL that begins with lockd://")
	case c.inTransaction(x, name, k):
	case !known:
		x.fail(fmt.Sprintf("ERR unknown command '%.64s': lockd serves what lock clients need. docs/redis.md lists the commands", words[0]))
	case k.words > 0 && len(words) != k.words, len(words) < -k.words:
		x.fail(fmt.Sprintf("ERR wrong number of arguments for '%s' command", name))
	case !k.beforeAuth && !x.allowed(actionSpeak):
	case k.plan == nil:
		k.run(x)
	default:
		if keys, do := k.plan(x); do != nil {
			x.do, x.waits, started = do, k.waits, true
			x.start(keys)
			return
		}
	}
	x.leave()
	c.send(x.place, x.bytes)
}

// leave lets the next command of the client's identity run.
func (x *call) leave() {
	if x.runs != nil {
		x.runs.Leave()
		x.runs = nil
	}
}

// sizeOf is about how much memory a command needs until it is answered.
func sizeOf(words []string) int {
	size := callOverhead
	for _, word := range words {
		size += len(word) + wordOverhead
	}
	return size
}

// start runs a command with keys in its own goroutine, unless the client may not use them.
func (x *call) start(keys []string) {
	if x.names = keys; x.database != 0 {
		x.names = make([]string, len(keys))
		for i, key := range keys {
			x.names[i] = x.prefix() + key
		}
	}
	if x.looks = data.Looks(x.words[0]); x.looks && !x.allowed(actionRead) {
		x.leave()
		x.conn.send(x.place, x.bytes)
		return
	}
	x.tracks = x.conn.tracking
	x.conn.begin(x)
	x.conn.server.workers.Go(x.run)
}

// run executes a command with keys, after earlier ones for the same keys, and answers it.
func (x *call) run() {
	c := x.conn
	defer c.server.service.Panics.Contain(protocolName, c.abort)
	defer c.end(x)
	defer x.leave() // after a panic
	for _, earlier := range x.before {
		x.leave() // it may be one that waits for a command of the same identity
		<-earlier
	}
	if len(x.before) > 0 { // else another goroutine may run it already
		if !x.resume() {
			c.send(x.place, nil)
			return
		}
		x.runs = &c.server.service.Usage.Of(x.identity()).Running
		x.runs.Enter()
	}
	if x.tracks {
		c.server.hub.begin(c, x.names)
	}
	reply, ok := x.transact(x.looks, x.do)
	x.leave()
	if ok && reply == nil && x.waits {
		reply, ok = x.await(x.do)
	}
	if ok {
		x.takes(reply)
		x.bytes = slices.Grow(x.bytes, replySize(reply))
		x.value(reply)
	}
	if x.quiet {
		x.bytes = nil
	}
	c.send(x.place, x.bytes)
	if x.waits {
		c.resumeNext(!x.quiet && !c.isBroken())
	}
	c.takeBack()
	if x.tracks {
		c.server.hub.end(c, x.names, x.at, x.looked, x.changed)
	}
}

// renew gives the call as much time as a new one has.
func (x *call) renew() {
	x.expires, x.ctx = x.conn.server.service.Expiry(x.conn.ctx), x.conn.server.patience()
}

func (x *call) prefix() string { return data.PrefixOf(x.database) }
