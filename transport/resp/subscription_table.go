package resp

import (
	"iter"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/transport/serving/access"
)

// A subscriptionTable holds the subscriptions to channels and patterns.
type subscriptionTable struct {
	follower *follower // retained once per subscription

	mu            tableMutex           // guards the contents of the fields below
	channels      map[string]*audience // by name
	eventChannels int                  // how many of them carry keyspace events
	patterns      topics               // except for keyspace events
	keyspace      topics               // patterns for keyspace events
}

// A publication is a message on a channel.
type publication struct {
	channel, text string
	lock          string // if not empty, only clients that may read this lock get the message
}

func newSubscriptionTable(f *follower) *subscriptionTable {
	return &subscriptionTable{
		follower: f, channels: make(map[string]*audience), patterns: newTopics(), keyspace: newTopics(),
	}
}

// add subscribes a connection to a channel or pattern, unless it has subscribed already. An error
// names the quota that the identity has exhausted, and leaves the table unchanged.
func (s *subscriptionTable) add(c *conn, identity, name string, pattern bool) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.hasLocked(c, name, pattern):
		return nil
	case pattern:
		err = s.topicsOf(name).add(c, identity, name)
	default:
		err = s.joinChannelLocked(c, identity, name)
	}
	if err == nil {
		s.follower.retain()
	}
	return err
}

// remove ends a subscription, if it exists. Nothing is pushed for it afterwards.
func (s *subscriptionTable) remove(c *conn, name string, pattern bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !s.hasLocked(c, name, pattern):
		return
	case pattern:
		s.topicsOf(name).remove(c, name)
	default:
		s.leaveChannelLocked(c, name)
	}
	s.follower.release()
}

func (s *subscriptionTable) hasLocked(c *conn, name string, pattern bool) bool {
	if !pattern {
		return s.channels[name].has(c)
	}
	t := s.topicsOf(name).all[name]
	return t != nil && t.has(c)
}

// topicsOf returns the set that a pattern belongs to.
func (s *subscriptionTable) topicsOf(pattern string) *topics {
	if strings.HasPrefix(pattern, keyChannels) {
		return &s.keyspace
	}
	return &s.patterns
}

func (s *subscriptionTable) joinChannelLocked(c *conn, identity, name string) error {
	a, events := s.channels[name], strings.HasPrefix(name, keyChannels)
	limit := channelSubscriptionsMax
	if events {
		limit = similarSubscriptionsMax
	}
	switch {
	case a == nil:
		a = newAudience()
		s.channels[name] = a
		if events {
			s.eventChannels++
		}
	case a.identities[identity] >= limit:
		return tooManySubscriptions("one channel", identity, limit, shareSubscription)
	}
	a.join(c, identity)
	return nil
}

func (s *subscriptionTable) leaveChannelLocked(c *conn, name string) {
	a := s.channels[name]
	a.leave(c)
	if len(a.subscribers) > 0 {
		return
	}
	delete(s.channels, name)
	if strings.HasPrefix(name, keyChannels) {
		s.eventChannels--
	}
}

// wantsMessages reports whether publish might reach a subscriber.
func (s *subscriptionTable) wantsMessages() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.channels)+len(s.patterns.all) > 0
}

// wantsKeyEvents reports whether publishKeyEvents might reach a subscriber.
func (s *subscriptionTable) wantsKeyEvents() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.eventChannels+len(s.keyspace.all) > 0
}

func (s *subscriptionTable) channelNames() iter.Seq[string] { return walk(&s.mu, s.channels) }

func (s *subscriptionTable) keyspacePatterns() iter.Seq[string] { return walk(&s.mu, s.keyspace.all) }

// closeAll closes the subscribers' connections after messages were missed, as Redis does: a client
// assumes that it gets every message while it stays connected. Redisson's channels need no more
// than publishAllReleased, and reconnecting would only make their clients miss the next release.
func (s *subscriptionTable) closeAll() {
	closeAudience := func(a *audience) {
		for c := range walk(&s.mu, a.subscribers) {
			c.shutdown()
		}
	}
	for channel := range s.channelNames() {
		if a := lookUp(&s.mu, s.channels, channel); a != nil && redissonMessage(channel) == "" {
			closeAudience(a)
		}
	}
	for _, all := range []map[string]*topic{s.patterns.all, s.keyspace.all} {
		for pattern := range walk(&s.mu, all) {
			if t := lookUp(&s.mu, all, pattern); t != nil {
				closeAudience(t.audience)
			}
		}
	}
}

// recipients are the audiences of one channel.
type recipients struct {
	direct *audience // subscribed by name; can be nil
	topics []*topic  // subscribed by pattern
}

// match returns a channel's recipients. Clients control what matching costs, so it runs without mu.
func (s *subscriptionTable) match(among *topics, channel string) recipients {
	to := s.candidates(among, channel)
	to.topics = slices.DeleteFunc(to.topics, func(t *topic) bool { return !t.pattern.matches(channel) })
	return to
}

func (s *subscriptionTable) candidates(among *topics, channel string) recipients {
	s.mu.Lock()
	defer s.mu.Unlock()
	return recipients{s.channels[channel], among.candidates(channel)}
}

// publish sends a message that is not a keyspace event.
func (s *subscriptionTable) publish(p publication) { s.send(s.match(&s.patterns, p.channel), p) }

// count returns the number of subscriptions that publish would reach.
func (s *subscriptionTable) count(channel string) (n int) {
	to := s.match(&s.patterns, channel)
	s.mu.Lock()
	defer s.mu.Unlock()
	if to.direct != nil {
		n = len(to.direct.subscribers)
	}
	for _, t := range to.topics {
		n += len(t.subscribers)
	}
	return n
}

func (s *subscriptionTable) send(to recipients, p publication) {
	if to.direct != nil {
		s.fanOut(to.direct, p.lock, "message", p.channel, p.text)
	}
	for _, t := range to.topics {
		s.fanOut(t.audience, p.lock, "pmessage", t.text, p.channel, p.text)
	}
}

func (s *subscriptionTable) fanOut(a *audience, lock string, values ...any) {
	for c := range walk(&s.mu, a.subscribers) {
		if lock == "" || c.who.Load().May(access.Read, lock) {
			s.pushIfSubscribed(a, c, values)
		}
	}
}

// pushIfSubscribed holds mu while it pushes. A RESP2 client that has unsubscribed would take the
// message for the reply to its next command.
func (s *subscriptionTable) pushIfSubscribed(a *audience, c *conn, values []any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.has(c) {
		c.push(values...)
	}
}
