package resp

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// subscribe and psubscribe implement SUBSCRIBE channel... and PSUBSCRIBE pattern...
func subscribe(x *call)  { x.subscribe("subscribe", &x.conn.channels, false) }
func psubscribe(x *call) { x.subscribe("psubscribe", &x.conn.patterns, true) }

// unsubscribe and punsubscribe implement UNSUBSCRIBE [channel...] and PUNSUBSCRIBE [pattern...]
func unsubscribe(x *call)  { x.unsubscribe("unsubscribe", x.conn.channels, false) }
func punsubscribe(x *call) { x.unsubscribe("punsubscribe", x.conn.patterns, true) }

// subscriptions returns the subscription count that is reported to the client.
func (c *conn) subscriptions() int { return len(c.channels) + len(c.patterns) }

// isOnlySubscriber reports whether the connection is limited to the commands for subscribers,
// because RESP2 cannot tell a message from another command's reply.
func (c *conn) isOnlySubscriber() bool { return c.version == 2 && c.subscriptions() > 0 }

func isForSubscribers(command string) bool {
	return strings.HasSuffix(command, "subscribe") || command == "ping" || command == "quit" || command == "reset"
}

func (x *call) subscribe(command string, own *map[string]bool, patterns bool) {
	names := x.args[1:]
	for _, name := range names {
		if len(name) > channelSizeMax {
			x.fail("LOCKD channel name is too long")
			return
		}
		if err := checkEventChannel(name); err != nil {
			x.fail("LOCKD " + err.Error())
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

// countReceivers returns the number of this node's subscriptions that match a channel. Other nodes
// can have more, so it is 0 only if there are no other nodes.
func (s *server) countReceivers(channel string) int {
	n := s.hub.subscriptions.count(channel)
	//fault:publish-counts-nobody false
	if n == 0 && !s.isOnlyNode() {
		return 1
	}
	return n
}

func (s *server) isOnlyNode() bool {
	status, err := s.service.Status(s.work)
	return err == nil && len(status.Nodes) == 1 && status.Leader == status.Node
}
