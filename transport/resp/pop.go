package resp

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// takeFirst implements BLPOP and BRPOP: it pops from the first non-empty list.
func takeFirst(pop string) func(*call) ([]string, step) {
	return func(x *call) ([]string, step) {
		keys := x.args[1 : len(x.args)-1]
		if len(keys) > popListsMax {
			x.fail(fmt.Sprintf("LOCKD %s is limited to %d keys", strings.ToUpper(x.args[0]), popListsMax))
			return nil, nil
		}
		x.undo = func(reply any) step {
			return func(a *attempt) (any, error) {
				taken := reply.([]any)
				return a.run(pop[:1]+"push", taken[0].(string), taken[1].(string))
			}
		}
		return x.checkTimeout(keys, func(a *attempt) (any, error) {
			for _, key := range a.inPopOrder(keys) {
				if may, err := a.mayPop(key); err != nil {
					return nil, err
				} else if !may {
					continue
				}
				item, err := a.run(pop, key)
				if text, is := item.(string); is && err == nil {
					return []any{key, text}, nil
				}
				if err != nil || item != nil && !x.waitsDespite(item) {
					return item, err
				}
			}
			return data.NullArray{}, nil
		})
	}
}

// inPopOrder returns a pop's keys in the order in which it tries them. In Redis, the first push
// ends a blocked pop. Taking a later one could leave the first item to no client, and another pop
// without its item.
func (a *attempt) inPopOrder(keys []string) []string {
	if !a.blocked || len(keys) == 1 {
		return keys
	}
	written := make(map[string]api.Token, len(keys))
	for _, key := range keys {
		if k, err := a.find(a.tx.Prefix + key); err == nil { // the pop reports an error
			written[key] = k.token
		}
	}
	return slices.SortedStableFunc(slices.Values(keys), func(p, q string) int {
		return cmp.Compare(written[p], written[q])
	})
}

// withoutTimeout implements BRPOPLPUSH and BLMOVE with their non-blocking counterparts.
func withoutTimeout(name string) func(*call) ([]string, step) {
	return func(x *call) ([]string, step) {
		args := append([]string{name}, x.args[1:len(x.args)-1]...)
		x.undo = func(reply any) step {
			return func(a *attempt) (any, error) {
				item, push := reply.(string), "rpush"
				if len(args) > 3 && strings.EqualFold(args[3], "left") {
					push = "lpush"
				}
				if n, err := a.run("lrem", args[2], "1", item); err != nil || n != int64(1) { // another client popped it
					return n, err
				}
				return a.run(push, args[1], item)
			}
		}
		x.moves = true
		return x.checkTimeout(args[1:3], func(a *attempt) (any, error) {
			if may, err := a.mayPop(args[1]); !may {
				return nil, err
			}
			if x.blocked {
				if length, err := a.run("llen", args[1]); err == nil && x.waitsDespite(length) {
					return nil, nil
				}
			}
			return a.run(args...)
		})
	}
}

// waitsDespite reports whether a reply only says that a key has been created with another type
// while the command was blocked. As in Redis, it then keeps waiting for a list.
func (x *call) waitsDespite(reply any) bool {
	failure, _ := reply.(data.Error)
	return x.blocked && strings.HasPrefix(string(failure), "WRONGTYPE ")
}

// isNull reports whether a blocking command has found nothing to pop.
func isNull(reply any) bool { return reply == nil || reply == data.NullArray{} }

// checkTimeout returns keys and do, or replies with an error if the last argument is not a valid
// timeout.
func (x *call) checkTimeout(keys []string, do step) ([]string, step) {
	if seconds, err := strconv.ParseFloat(x.args[len(x.args)-1], 64); err != nil || !(seconds >= 0) ||
		seconds >= math.MaxInt64/1000 {
		x.fail("ERR timeout is not a float or out of range")
		return nil, nil
	}
	return keys, do
}

// await reruns the step whenever it is the pop's turn (pop_order.go), until the reply is not null
// or the timeout in the last argument expires. The client is blocked meanwhile, so there can be no
// delayed duplicate of the command.
func (x *call) await(do step) (reply any, ok bool) {
	defer x.conn.park(false)
	x.blocked = true
	up := x.timeout()
	s, lists := x.conn.server, x.names
	if x.moves {
		lists = lists[:1]
	}
	names, signal := lists, x.signalWait()
	if signal.lock != "" {
		names = []string{x.names[0], signal.lock}
	}
	t := s.announcer.issue(x.delayed(lists))
	defer s.announcer.end(t)
	x.ticket = t.id
	concerns := func(name string) bool { return s.pops.concerns(name, t.id) }
	changed, forget := s.hub.waiters.wait(names, concerns)
	defer func() { forget() }()
	for {
		x.renew()
		hasItems, hasTurn := x.survey(lists)
		if hasTurn {
			if reply, ok = x.transact(false, do); !isNull(reply) || !ok {
				return reply, ok
			}
		}
		if signal.isDue(s) {
			x.undo = nil // nothing was popped
			return []any{x.args[1], "1"}, true
		}
		var poll <-chan time.Time
		if hasItems || signal.isExpected() { // no change says that another client is overdue
			poll = time.After(pollInterval)
		}
		x.conn.park(true)
		select {
		case <-changed:
		case <-poll:
		case <-up:
			return data.NullArray{}, true
		case <-x.conn.reading.Done(): // the client will reconnect
			x.quiet = true
			return nil, false
		case <-x.conn.ctx.Done():
			x.quiet = true
			return nil, false
		}
		x.conn.park(false)
		forget()
		changed, forget = s.hub.waiters.wait(names, concerns)
	}
}

// timeout returns a channel that receives when the pop times out, or nil if it never does.
func (x *call) timeout() <-chan time.Time {
	seconds, _ := strconv.ParseFloat(x.args[len(x.args)-1], 64)
	if seconds == 0 {
		return nil
	}
	return time.After(time.Duration(min(seconds, math.MaxInt32) * float64(time.Second)))
}

// survey reports whether any of the lists has items in the local state, and whether the pop may
// take one.
func (x *call) survey(lists []string) (hasItems, hasTurn bool) {
	for _, name := range lists {
		v, err := x.readLock(name, false)
		if err != nil {
			return false, true // the attempt reports it
		}
		if k := keyIn(&v); data.IsList(k.Value) {
			if x.hasTurn(&k) {
				return true, true
			}
			hasItems = true
		}
	}
	return hasItems, false
}

// park records whether a command is blocked on its keys. See expect.
func (c *conn) park(parked bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parked = parked
	if parked {
		c.room.Broadcast()
	}
}

// pollInterval is how often a blocking command polls its keys when there is no change stream,
// or while it waits for another client that might have failed.
const pollInterval = 100 * time.Millisecond

// A waiter's channel is closed when one of its keys changes.
type waiter struct {
	changed  chan struct{}
	concerns func(name string) bool
	woken    atomic.Bool
}

func (w *waiter) wake() {
	if !w.woken.Swap(true) {
		close(w.changed)
	}
}

// A waiterTable holds the commands that block on keys, such as BLPOP.
type waiterTable struct {
	follower *follower // retained once per waiter

	mu      tableMutex                      // guards the contents of awaited
	awaited map[string]map[*waiter]struct{} // by lock name
}

func newWaiterTable(f *follower) *waiterTable {
	return &waiterTable{follower: f, awaited: make(map[string]map[*waiter]struct{})}
}

// wait returns a channel that is closed when one of the names changes, or spuriously. The caller
// must call forget exactly once. If concerns is not nil, it selects the changes that count.
func (s *waiterTable) wait(names []string, concerns func(string) bool) (changed <-chan struct{}, forget func()) {
	w := &waiter{changed: make(chan struct{}), concerns: concerns}
	for _, name := range names {
		s.add(name, w)
	}
	if !s.follower.retain() {
		time.AfterFunc(pollInterval, w.wake)
	}
	return w.changed, func() {
		for _, name := range names {
			s.remove(name, w)
		}
		s.follower.release()
	}
}

func (s *waiterTable) add(name string, w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.awaited[name] == nil {
		s.awaited[name] = make(map[*waiter]struct{})
	}
	s.awaited[name][w] = struct{}{}
}

func (s *waiterTable) remove(name string, w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.awaited[name], w)
	if len(s.awaited[name]) == 0 {
		delete(s.awaited, name)
	}
}

// wake wakes a name's waiters. Each stays in the table until its own goroutine calls forget: it can
// have a thousand keys, and removing them here would delay other clients' messages.
func (s *waiterTable) wake(name string) {
	for w := range walk(&s.mu, lookUp(&s.mu, s.awaited, name)) {
		if !w.woken.Load() && (w.concerns == nil || w.concerns(name)) {
			w.wake()
		}
	}
}

func (s *waiterTable) names() iter.Seq[string] { return walk(&s.mu, s.awaited) }

// python-redis-lock and its ports wait for lock:NAME with BLPOP lock-signal:NAME, to which the
// releasing client pushes. A native holder or waiter pushes nothing, so the node stands in for
// it, as it does on channels (channel.go). A signal only makes the client retry.

// signalTime is how long after a release its signal counts as lost. The list expires after a
// second, which a failover can outlast. The waiter would then sleep although the lock is available.
const signalTime = time.Second

// A signalWait is a blocking pop of such a list. It is zero for any other command.
type signalWait struct {
	lock      string    // the lock's name
	promised  bool      // the lock was last held by a Redis client, which sends its own signal
	freeSince time.Time // when the lock was found available, or zero
}

func (x *call) signalWait() signalWait {
	name, found := strings.CutPrefix(x.args[1], "lock-signal:")
	if !found || len(x.args) != 3 {
		return signalWait{}
	}
	lock := x.prefix() + "lock:" + name
	if !x.who.MayDo(actionRead, lock) {
		return signalWait{}
	}
	return signalWait{lock: lock}
}

// isDue reports whether the lock is available, and no client is going to signal that.
func (w *signalWait) isDue(s *server) bool {
	if w.lock == "" {
		return false
	}
	k := s.localKey(w.lock)
	if k.isTaken() {
		w.promised = k.Held && !k.Foreign
		w.freeSince = time.Time{}
		return false
	}
	if w.freeSince.IsZero() {
		w.freeSince = time.Now()
	}
	return !w.promised || time.Since(w.freeSince) >= signalTime
}

// isExpected reports whether isDue can become true without a change to the lock.
func (w *signalWait) isExpected() bool { return !w.freeSince.IsZero() }

// A taker records what a blocking command popped for its client. It belongs to the reply: whenever
// the reply is dropped, the item is pushed back.
//
// A lock is not released in that case, and neither does Redis release it. Its client can find its
// own value with a GET through another node and continue as the holder, unknown to this node.
type taker struct {
	reply any // the argument for undo
	size  int // the call's size; it stays in memory until the reply is written
}

// takes records what the reply hands to the client.
func (x *call) takes(reply any) {
	if _, failed := reply.(data.Error); failed || isNull(reply) || x.undo == nil {
		return
	}
	x.taker.reply, x.size = reply, x.slot.size
	x.slot.taker = x
}

// reclaim rolls back the commands whose replies will never be sent because the client has
// disconnected. It leaves replies that were already written, since they might have arrived.
func (c *conn) reclaim() {
	if c.ctx.Err() == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.replies {
		if a.ready && a.taker != nil { // until it is ready, the command's goroutine owns the slot
			x := a.taker
			a.taker, a.bytes = nil, nil // the client might have only half-closed, and still be reading
			c.running.Add(1)
			c.server.workers.Go(x.rollBack)
		}
	}
}

// rollBack pushes back the item that was popped for a disconnected client.
func (x *call) rollBack() {
	defer x.conn.running.Done()
	defer x.conn.server.service.Panics.Contain(protocolName, nil)
	again := &call{
		conn: x.conn, who: x.who, database: x.database, args: x.args, names: x.names, slot: new(replySlot), undoes: true,
	}
	again.renew()
	again.transact(false, x.undo(x.taker.reply))
}
