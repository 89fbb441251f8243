package resp

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// Some lock clients wait for keyspace events: a message on __keyspace@0__:KEY that names the event,
// and one on __keyevent@0__:EVENT that names the key. Redis sends them only after CONFIG SET
// notify-keyspace-events. A node always sends them, whichever protocol changed the key, so one
// client cannot disable them for another. Clients subscribe by name or with a pattern that starts
// with __key.
//
// An event describes the effect on the key, not the command: INCR also produces "set".

// keyChannels is the prefix of keyspace event channels.
const keyChannels = "__key"

// keyEvents returns the Redis event names for a change. next is the following change, or nil; it
// matters because overwriting a value first ends the old hold.
func keyEvents(change, next *api.Change) []string {
	switch change.Kind {
	case api.ChangeGranted:
		kind := "set"
		if change.ByValue {
			kind = eventOf(change.Owner)
		}
		if change.Until != 0 {
			return []string{kind, "expire"}
		}
		return []string{kind}
	case api.ChangeExtended:
		if change.Until == 0 {
			return []string{"persist"}
		}
		return []string{"expire"}
	default: // handled below
	}
	replaced := next != nil && next.Kind == api.ChangeGranted && next.Name == change.Name && next.Index == change.Index
	switch {
	case replaced && change.ByValue && next.ByValue:
		return nil
	case change.Reason == api.StatusOK || change.Reason == api.StatusForced:
		return []string{"del"}
	}
	return []string{"expired"}
}

// eventOf returns the event for storing value, which is in printable form.
func eventOf(value string) string {
	kind, _, _ := strings.Cut(value, ` "`)
	switch kind {
	case "hash":
		return "hset"
	case "list":
		return "rpush"
	case "set":
		return "sadd"
	case "zset":
		return "zadd"
	}
	return "set"
}

// notifyKeyspace publishes a change's keyspace events. mu must be held.
func (h *hub) notifyKeyspace(change, next *api.Change) {
	if h.eventChannels+len(h.keyspace.all) > 0 {
		h.publishKeyEvents(change.Name, keyEvents(change, next)...)
	}
}

// publishKeyEvents publishes keyspace events about a lock. mu must be held.
func (h *hub) publishKeyEvents(name string, events ...string) {
	database, key := databaseOf(name)
	channel := "__keyspace@" + database + "__:" + key
	topics := h.match(&h.keyspace, channel)
	for _, event := range events {
		h.publishTo(topics, channel, event, name)
		channel := "__keyevent@" + database + "__:" + event
		h.publishTo(h.match(&h.keyspace, channel), channel, key, name)
	}
}

// invalidateKeyspace sends "del" to the subscribers of individual keys after changes were missed.
// mu must be held.
func (h *hub) invalidateKeyspace() {
	for channel := range h.channels {
		if strings.HasPrefix(channel, "__keyspace@") {
			h.publishTo(h.match(&h.keyspace, channel), channel, "del", "")
		}
		h.yield()
	}
	for text, t := range h.keyspace.all {
		if end := literalOf(text); end != "" && t.pattern.matches("__keyspace@0__"+end) {
			for c := range t.subscribers {
				c.push("pmessage", text, "__keyspace@0__"+end, "del")
				h.yield()
			}
		}
		h.yield()
	}
}
