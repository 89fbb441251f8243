package resp

import (
	"encoding/json"
	"strings"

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
