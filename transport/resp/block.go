package resp

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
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

// await reruns the step whenever it is the pop's turn (turn.go), until the reply is not null or the
// timeout in the last argument expires. The client is blocked meanwhile, so there can be no delayed
// duplicate of the command.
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
