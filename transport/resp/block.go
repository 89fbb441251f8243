package resp

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// takeFirst is BLPOP and BRPOP: the first item of the first list that has any.
func takeFirst(pop string) func(*call) ([]string, step) {
	return func(x *call) ([]string, step) {
		keys := x.words[1 : len(x.words)-1]
		x.undo = func(reply any) step {
			return func(a *attempt) (any, error) {
				taken := reply.([]any)
				return a.run(pop[:1]+"push", taken[0].(string), taken[1].(string))
			}
		}
		return x.patient(keys, func(a *attempt) (any, error) {
			for _, key := range keys {
				if item, err := a.run(pop, key); item != nil || err != nil {
					if text, is := item.(string); is && err == nil {
						return []any{key, text}, nil
					}
					return item, err
				}
			}
			return nil, nil
		})
	}
}

// withoutTimeout is BRPOPLPUSH and BLMOVE.
func withoutTimeout(name string) func(*call) ([]string, step) {
	return func(x *call) ([]string, step) {
		words := append([]string{name}, x.words[1:len(x.words)-1]...)
		x.undo = func(reply any) step {
			return func(a *attempt) (any, error) {
				item, push := reply.(string), "rpush"
				if len(words) > 3 && strings.EqualFold(words[3], "left") {
					push = "lpush"
				}
				if n, err := a.run("lrem", words[2], "1", item); err != nil || n != int64(1) { // another client has taken it
					return n, err
				}
				return a.run(push, words[1], item)
			}
		}
		return x.patient(words[1:3], func(a *attempt) (any, error) { return a.run(words...) })
	}
}

// patient answers if the last word is no time.
func (x *call) patient(keys []string, do step) ([]string, step) {
	if seconds, err := strconv.ParseFloat(x.words[len(x.words)-1], 64); err != nil || !(seconds >= 0) || math.IsInf(seconds, 0) {
		x.fail("ERR timeout is not a float or out of range")
		return nil, nil
	}
	return keys, do
}

// await does the call's step again after each change of its keys, until the reply is not null, or
// the time in the last word is up. The client waits, so that no copy of the command can come late.
func (x *call) await(do step) (reply any, ok bool) {
	defer x.conn.park(false)
	seconds, _ := strconv.ParseFloat(x.words[len(x.words)-1], 64)
	var up <-chan time.Time
	if seconds > 0 {
		timer := time.NewTimer(time.Duration(min(seconds, math.MaxInt32) * float64(time.Second)))
		defer timer.Stop()
		up = timer.C
	}
	for {
		changed, forget := x.conn.server.hub.wait(x.names)
		x.renew()
		if reply, ok = x.transact(true, do); reply != nil || !ok {
			forget()
			return reply, ok
		}
		x.conn.park(true)
		select {
		case <-changed:
		case <-up:
			forget()
			return nil, true
		case <-x.conn.server.ctx.Done(): // its client goes to another node
			forget()
			x.quiet = true
			return nil, false
		case <-x.conn.ctx.Done():
			forget()
			x.quiet = true
			return nil, false
		}
		x.conn.park(false)
		forget()
	}
}

// park notes that a command waits for a change of its keys. See expect.
func (c *conn) park(parked bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.parked = parked; parked {
		c.room.Broadcast()
	}
}
