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

// keyEvents returns the Redis event names for a change. later are the changes that follow it.
func keyEvents(change *api.Change, later []api.Change) []string {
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
	switch {
	case len(later) > 0 && isOverwrite(change, &later[0]):
		return nil
	case change.Reason == api.StatusOK || change.Reason == api.StatusForced:
		return []string{"del"}
	}
	return []string{"expired"}
}

// isOverwrite reports whether a hold has ended only because the next change replaces its value.
func isOverwrite(ended, next *api.Change) bool {
	return next.Kind == api.ChangeGranted && next.Name == ended.Name && next.Index == ended.Index &&
		ended.ByValue && next.ByValue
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

// publishKeyEvents publishes keyspace events about a lock.
func (s *subscriptionTable) publishKeyEvents(name string, events ...string) {
	database, key := databaseOf(name)
	keyChannel := "__keyspace@" + database + "__:" + key
	keyRecipients := s.match(&s.keyspace, keyChannel)
	for _, event := range events {
		s.send(keyRecipients, publication{channel: keyChannel, text: event, lock: name})
		eventChannel := "__keyevent@" + database + "__:" + event
		s.send(s.match(&s.keyspace, eventChannel), publication{channel: eventChannel, text: key, lock: name})
	}
}

// publishAllDeleted sends "del" to the subscribers of individual keys after changes were missed.
func (s *subscriptionTable) publishAllDeleted() {
	for channel := range s.channelNames() {
		if strings.HasPrefix(channel, "__keyspace@") {
			s.send(s.match(&s.keyspace, channel), publication{channel: channel, text: "del"})
		}
	}
	for pattern := range s.keyspacePatterns() {
		suffix := literalOf(pattern)
		channel := "__keyspace@0__" + suffix
		if t := lookUp(&s.mu, s.keyspace.all, pattern); t != nil && suffix != "" && t.pattern.matches(channel) {
			s.send(recipients{topics: []*topic{t}}, publication{channel: channel, text: "del"})
		}
	}
}
