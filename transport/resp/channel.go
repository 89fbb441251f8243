package resp

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// Lock clients that do not poll expect a release message, each on its own conventional channel, and
// the releasing client publishes it. Redis sends none when a lock expires or is forcibly released.
// A node does, and likewise when a native lockd client releases the lock.

const (
	mutexReleases = "@simple-redis-mutex:locks-releases"
	releaseSuffix = "-release" // ioredfour and redfour: NAMESPACE-release, for locks NAMESPACE:...
)

// redissonChannels maps Redisson's channel prefixes to their messages: 0 wakes one waiter in a
// client, and 1 wakes all, since several readers can acquire a lock together.
var redissonChannels = map[string]string{"redisson_lock__channel:": "0", "redisson_rwlock:": "1"}

// redissonMessage returns the release message for a Redisson channel, or "" for any other channel.
func redissonMessage(channel string) string {
	prefix, _, _ := strings.Cut(channel, ":")
	return redissonChannels[prefix+":"]
}

// releases returns the messages that announce the end of a hold, by channel.
func releases(name, value string) map[string]string {
	key := keyOf(name)
	all := make(map[string]string)
	for prefix, text := range redissonChannels {
		all[redissonChannel(prefix, key)] = text
	}
	if namespace, _, found := strings.Cut(key, ":"); found {
		all[namespace+releaseSuffix] = key
	}
	if strings.HasPrefix(key, "@simple-redis-mutex:lock-") {
		text, err := json.Marshal(map[string]string{"key": key, "value": value})
		if err == nil {
			all[mutexReleases] = string(text)
		}
	}
	return all
}

// publishRelease announces on lock clients' channels that a lock is free.
func (s *subscriptionTable) publishRelease(name, value string) {
	if !s.wantsMessages() {
		return
	}
	for channel, text := range releases(name, value) {
		s.publish(publication{channel: channel, text: text, lock: name})
	}
}

// publishAllReleased wakes Redisson's waiters after changes were missed. Other clients' messages
// need the lock's name, so they fall back on their timers.
func (s *subscriptionTable) publishAllReleased() {
	for channel := range s.channelNames() {
		if text := redissonMessage(channel); text != "" {
			s.send(recipients{direct: lookUp(&s.mu, s.channels, channel)}, publication{channel: channel, text: text})
		}
	}
}

// redissonChannel returns a key's channel. A key with braces already has a Redis Cluster hash tag.
func redissonChannel(prefix, key string) string {
	if strings.Contains(key, "{") {
		return prefix + key
	}
	return prefix + "{" + key + "}"
}

// keyOf returns a lock name's key within its database.
func keyOf(name string) string {
	_, key := data.DatabaseOf(name)
	return key
}

// leave cancels all of the connection's subscriptions and key tracking.
func (c *conn) leave() {
	for channel := range c.channels {
		c.server.hub.subscriptions.remove(c, channel, false)
	}
	for pattern := range c.patterns {
		c.server.hub.subscriptions.remove(c, pattern, true)
	}
	clear(c.channels)
	clear(c.patterns)
	c.forget(&c.subscribed, c.subscribed)
	if c.tracking {
		c.tracking = false
		c.server.hub.tracking.disable(c)
	}
}

// Some lock clients wait for keyspace events: a message on __keyspace@0__:KEY that names the event,
// and one on __keyevent@0__:EVENT that names the key. Redis sends them only after CONFIG SET
// notify-keyspace-events. A node always sends them, whichever protocol changed the key, so one
// client cannot disable them for another. Clients subscribe by name or with a pattern that starts
// with __key.
//
// An event describes the effect on the key, not the command: INCR also produces "set".

// keyChannels is the prefix of keyspace event channels.
const keyChannels = "__key"

// unsentEvents are the events that Redis sends for commands that lockd has, and a node does not.
var unsentEvents = strings.Fields(`append incrby incrbyfloat rename_from rename_to new hdel hincrby
	lpush lpop rpop lrem lset ltrim srem zincr zrem zrembyscore zrembyrank zpopmin zpopmax zinterstore`)

// checkEventChannel refuses a channel or pattern on which a client would wait in vain.
func checkEventChannel(name string) error {
	event := name[strings.LastIndexByte(name, ':')+1:]
	if strings.HasPrefix(name, "__keyevent") && slices.Contains(unsentEvents, event) {
		return fmt.Errorf("lockd never sends the event %s: subscribe to __keyspace@0__:KEY, "+
			"and read the key after every message", event)
	}
	return nil
}

// keyEvents returns the Redis event names for a change.
func keyEvents(change *api.Change) []string {
	switch {
	case change.Kind == api.ChangeGranted, change.Kind == api.ChangeExtended && change.Rewritten:
		kind := "set"
		if change.ByValue {
			kind = eventOf(change.Owner)
		}
		if change.Until != 0 {
			return []string{kind, "expire"}
		}
		return []string{kind}
	case change.Kind == api.ChangeExtended && change.Until == 0:
		return []string{"persist"}
	case change.Kind == api.ChangeExtended:
		return []string{"expire"}
	case change.Rewritten: // the next change has the new value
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

// publishKeyEvents publishes keyspace events about a lock.
func (s *subscriptionTable) publishKeyEvents(name string, events ...string) {
	number, key := data.DatabaseOf(name)
	database := strconv.Itoa(number)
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
