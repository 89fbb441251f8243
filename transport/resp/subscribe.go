package resp

import (
	"fmt"
	"maps"
	"slices"
)

// subscribe and psubscribe implement SUBSCRIBE channel... and PSUBSCRIBE pattern...
func subscribe(x *call)  { x.subscribe("subscribe", &x.conn.channels, false) }
func psubscribe(x *call) { x.subscribe("psubscribe", &x.conn.patterns, true) }

// unsubscribe and punsubscribe implement UNSUBSCRIBE [channel...] and PUNSUBSCRIBE [pattern...]
func unsubscribe(x *call)  { x.unsubscribe("unsubscribe", x.conn.channels, false) }
func punsubscribe(x *call) { x.unsubscribe("punsubscribe", x.conn.patterns, true) }

// subscriptions returns the subscription count that is reported to the client.
func (c *conn) subscriptions() int { return len(c.channels) + len(c.patterns) }

func (x *call) subscribe(command string, own *map[string]bool, patterns bool) {
	names := x.args[1:]
	for _, name := range names {
		if len(name) > channelSizeMax {
			x.fail("LOCKD channel name is too long")
			return
		}
	}
	c := x.conn
	if c.subscriptions()+len(names) > channelsMax {
		x.fail(fmt.Sprintf("LOCKD a connection can subscribe to at most %d channels", channelsMax))
		return
	}
	c.mu.Lock()
	x.slot.subscribes = true
	c.mu.Unlock()
	for _, name := range names {
		if *own == nil {
			*own = make(map[string]bool)
		}
		if !(*own)[name] && !x.retain(&c.subscribed, keyOverhead+len(name)) {
			return
		}
		err := c.server.hub.subscriptions.add(c, x.identity(), name, patterns)
		if err != nil { // only a new subscription can fail
			c.forget(&c.subscribed, keyOverhead+len(name))
			x.fail("LOCKD " + err.Error())
			return
		}
		if parsePattern(name).matches(switchMaster) {
			c.server.leaders.Do(c.server.announceLeaders)
		}
		(*own)[name] = true
		x.message(command, name, c.subscriptions())
	}
}

func (x *call) unsubscribe(command string, own map[string]bool, patterns bool) {
	c, names := x.conn, x.args[1:]
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(own))
	}
	for _, name := range names {
		if own[name] {
			c.server.hub.subscriptions.remove(c, name, patterns)
			c.forget(&c.subscribed, keyOverhead+len(name))
			delete(own, name)
		}
		x.message(command, name, c.subscriptions())
	}
	if len(names) == 0 {
		x.message(command, nil, c.subscriptions())
	}
}
