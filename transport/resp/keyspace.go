package resp

import (
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// Some lock clients wait for keyspace events: a message on __keyspace@0__:KEY, which says what has
// happened, and one on __keyevent@0__:WHAT, which has the key. A Redis server sends them after
// CONFIG SET notify-keyspace-events. A node always does, to those that subscribe to them by name or
// by a pattern that begins with __key, whatever protocol has changed the key: one client cannot
// switch them off for another.
//
// The messages say what has become of the key, not which command it was: "set" is also that of
// INCR.

// keyChannels begins the channels of keyspace events.
const keyChannels = "__key"

// keyEvents are what has become of a key, as Redis names it. next is the change after it, or nil: a
// new value ends the old one.
func keyEvents(change, next *fsm.Change) []string {
	switch change.Kind {
	case fsm.ChangeGranted:
		kind := "set"
		if change.ByValue {
			kind = eventOf(change.Owner)
		}
		if change.Until != 0 {
			return []string{kind, "expire"}
		}
		return []string{kind}
	case fsm.ChangeExtended:
		if change.Until == 0 {
			return []string{"persist"}
		}
		return []string{"expire"}
	}
	replaced := next != nil && next.Kind == fsm.ChangeGranted && next.Name == change.Name && next.Index == change.Index
	switch {
	case replaced && change.ByValue && next.ByValue:
		return nil
	case change.Reason == fsm.StatusOK || change.Reason == fsm.StatusForced:
		return []string{"del"}
	}
	return []string{"expired"}
}

// eventOf is the event of a key that has got this value, in printable form.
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

// tellKeyspace sends the keyspace events of a change. mu is held.
func (h *hub) tellKeyspace(change, next *fsm.Change) {
	if h.eventChannels+len(h.keyspace.all) == 0 {
		return
	}
	database, key := databaseOf(change.Name)
	channel := "__keyspace@" + database + "__:" + key
	topics := h.match(&h.keyspace, channel)
	for _, event := range keyEvents(change, next) {
		h.publishTo(topics, channel, event, change.Name)
		channel := "__keyevent@" + database + "__:" + event
		h.publishTo(h.match(&h.keyspace, channel), channel, key, change.Name)
	}
}

// doubtKeyspace tells those that wait for one key that it may have been deleted: changes were missed. mu is held.
func (h *hub) doubtKeyspace() {
	for channel := range h.channels {
		if strings.HasPrefix(channel, "__keyspace@") {
			h.publishTo(h.match(&h.keyspace, channel), channel, "del", "")
		}
		h.pause()
	}
	for text, t := range h.keyspace.all {
		if end := literalOf(text); end != "" && t.pattern.matches("__keyspace@0__"+end) {
			for c := range t.subscribers {
				c.push("pmessage", text, "__keyspace@0__"+end, "del")
				h.pause()
			}
		}
		h.pause()
	}
}
