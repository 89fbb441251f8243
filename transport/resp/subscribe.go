package resp

import (
	"fmt"
	"maps"
	"slices"
)

// subscribe is SUBSCRIBE channel..., and psubscribe PSUBSCRIBE pattern...
func subscribe(x *call)  { x.subscribe("subscribe", &x.conn.channels, false) }
func psubscribe(x *call) { x.subscribe("psubscribe", &x.conn.patterns, true) }

// unsubscribe is UNSUBSCRIBE [channel...], and punsubscribe PUNSUBSCRIBE [pattern...]
func unsubscribe(x *call)  { x.unsubscribe("unsubscribe", x.conn.channels, false) }
func punsubscribe(x *call) { x.unsubscribe("punsubscribe", x.conn.patterns, true) }

// subscriptions are all of a connection: clients are told their number.
func (c *conn) subscriptions() int { return len(c.channels) + len(c.patterns) }

func (x *call) subscribe(command string, own *map[string]bool, patterns bool) {
	names := x.words[1:]
	for _, name := range names {
		if len(name) > channelSizeMax {
			x.fail("LOCKD the name of this channel is too long")
			return
		}
	}
	c := x.conn
	if c.subscriptions()+len(names) > channelsMax {
		x.fail(fmt.Sprintf("LOCKD a connection may have %d channels", channelsMax))
		return
	}
	c.mu.Lock()
	x.place.subscribes = true
	c.mu.Unlock()
	for _, name := range names {
		if *own == nil {
			*own = make(map[string]bool)
		}
		if !(*own)[name] && !x.keeps(&c.subscribed, keyOverhead+len(name)) {
			return
		}
		if err := c.server.hub.subscribe(c, x.identity(), name, patterns); err != nil { // a new one
			c.forget(&c.subscribed, keyOverhead+len(name))
			x.fail("LOCKD " + err.Error())
			return
		}
		if patternOf(name).matches(switchMaster) {
			c.server.leaders.Do(c.server.tellLeaders)
		}
		(*own)[name] = true
		x.message(command, name, c.subscriptions())
	}
}

func (x *call) unsubscribe(command string, own map[string]bool, patterns bool) {
	c, names := x.conn, x.words[1:]
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(own))
	}
	for _, name := range names {
		if own[name] {
			c.server.hub.unsubscribe(c, name, patterns)
			c.forget(&c.subscribed, keyOverhead+len(name))
			delete(own, name)
		}
		x.message(command, name, c.subscriptions())
	}
	if len(names) == 0 {
		x.message(command, nil, c.subscriptions())
	}
}
