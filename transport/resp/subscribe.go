package resp

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/serving/access"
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

// An audience is the set of connections subscribed to one channel or pattern.
type audience struct {
	subscribers map[*conn]string // the identity that each subscription is charged to
	identities  map[string]int   // subscriptions per identity
}

func newAudience() *audience {
	return &audience{subscribers: make(map[*conn]string), identities: make(map[string]int)}
}

// has reports whether c has subscribed. A nil audience is empty.
func (a *audience) has(c *conn) bool {
	if a == nil {
		return false
	}
	_, found := a.subscribers[c]
	return found
}

// join adds a connection that has not subscribed yet.
func (a *audience) join(c *conn, identity string) {
	a.subscribers[c] = identity
	a.identities[identity]++
}

// leave removes a connection that has subscribed.
func (a *audience) leave(c *conn) {
	identity := a.subscribers[c]
	delete(a.subscribers, c)
	a.identities[identity]--
	if a.identities[identity] == 0 {
		delete(a.identities, identity)
	}
}

// tooManySubscriptions is the error for an identity that has reached one of the limits.
func tooManySubscriptions(to, identity string, limit int, advice string) error {
	return fmt.Errorf("subscriptions to %s at this node: %s has reached its quota, %d: %s",
		to, identity, limit, advice)
}

const shareSubscription = "share one subscription among the waiters of a process"

// A topic is a pattern with subscribers.
type topic struct {
	*audience
	text    string
	pattern pattern
}

// topics is a set of patterns, either for ordinary channels or for keyspace events. It is indexed
// by suffix, so that a channel is compared only with patterns that can match it: clients that wait
// for distinct locks use PSUBSCRIBE __keyspace*:KEY.
type topics struct {
	all      map[string]*topic            // by pattern
	bySuffix map[string]map[string]*topic // by suffixOf(pattern), which can be empty, and then by pattern
}

func newTopics() topics {
	return topics{all: make(map[string]*topic), bySuffix: make(map[string]map[string]*topic)}
}

// suffixOf returns the suffix under which a pattern is indexed: literalOf(pattern), trimmed to its
// last suffixColonsMax colons.
func suffixOf(pattern string) string {
	literal := literalOf(pattern)
	from := len(literal)
	for range suffixColonsMax {
		i := strings.LastIndexByte(literal[:from], ':')
		if i < 0 {
			break
		}
		from = i
	}
	return literal[from:]
}

// literalOf returns the pattern from the first colon after its last metacharacter. A matching
// channel has the same suffix.
func literalOf(pattern string) string {
	literal := pattern[strings.LastIndexAny(pattern, `*?[]\`)+1:]
	if i := strings.IndexByte(literal, ':'); i >= 0 {
		return literal[i:]
	}
	return ""
}

// add subscribes a connection to a pattern, unless its identity has too many patterns with the same
// suffix, or too many subscriptions to them. All identities share similarPatternsMax, so that no
// client can make other clients' changes expensive. An existing pattern is charged to every
// subscriber's identity. The connection must not have this subscription yet.
func (s *topics) add(c *conn, identity, text string) error {
	t, end := s.all[text], suffixOf(text)
	own := 0
	others := 0
	subscriptions := 0
	for _, similar := range s.bySuffix[end] {
		if n := similar.identities[identity]; n > 0 {
			own += similar.pattern.cost()
			subscriptions += n
		} else {
			others += similar.pattern.cost()
		}
	}
	switch {
	case end == "" && subscriptions >= broadSubscriptionsMax:
		return tooManySubscriptions("patterns without a literal suffix", identity,
			broadSubscriptionsMax, "end this one with :KEY, or subscribe to a channel")
	case subscriptions >= similarSubscriptionsMax:
		return tooManySubscriptions("patterns with the same suffix", identity,
			similarSubscriptionsMax, shareSubscription)
	}
	if t == nil {
		t = &topic{audience: newAudience(), text: text, pattern: parsePattern(text)}
		if own+t.pattern.cost() > fsm.QuotaShare(others, similarPatternsMax) {
			return fmt.Errorf("%s has reached its quota of patterns with the same suffix at this node: "+
				"end this one with :KEY, avoid metacharacters between two *, "+
				"or subscribe to a channel", identity)
		}
		if s.bySuffix[end] == nil {
			s.bySuffix[end] = make(map[string]*topic)
		}
		s.all[text], s.bySuffix[end][text] = t, t
	}
	t.join(c, identity)
	return nil
}

// remove ends a subscription that exists.
func (s *topics) remove(c *conn, text string) {
	t := s.all[text]
	t.leave(c)
	if len(t.subscribers) > 0 {
		return
	}
	delete(s.all, text)
	end := suffixOf(text)
	delete(s.bySuffix[end], text)
	if len(s.bySuffix[end]) == 0 {
		delete(s.bySuffix, end)
	}
}

// candidates returns the topics that might match a channel: a few for each of its suffixes.
func (s *topics) candidates(channel string) (all []*topic) {
	end := ""
	for colons := 0; ; colons++ {
		for _, t := range s.bySuffix[end] {
			all = append(all, t)
		}
		i := strings.LastIndexByte(channel[:len(channel)-len(end)], ':')
		if i < 0 || colons == suffixColonsMax {
			return all
		}
		end = channel[i:]
	}
}
