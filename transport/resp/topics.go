package resp

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/fsm/quota"
)

// An audience is the connections that have subscribed to one channel or pattern.
type audience struct {
	subscribers map[*conn]string // with the identity that the subscription is counted for
	identities  map[string]int   // how many subscriptions each has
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
	if a.identities[identity]--; a.identities[identity] == 0 {
		delete(a.identities, identity)
	}
}

// tooManySubscriptions is the error for an identity that has reached one of the limits.
func tooManySubscriptions(to, identity string, limit int, advice string) error {
	return fmt.Errorf("subscriptions to %s at this node: %s has its whole quota, %d: %s",
		to, identity, limit, advice)
}

const shareSubscription = "share one subscription among the waiters of a process"

// A topic is a pattern to which connections have subscribed.
type topic struct {
	*audience
	text    string
	pattern pattern
}

// topics are the patterns of channels, or those of keyspace events. A channel is only compared with the patterns
// that can stand for it: clients that wait for locks of their own use PSUBSCRIBE __keyspace*:KEY.
type topics struct {
	all   map[string]*topic            // by pattern
	byEnd map[string]map[string]*topic // the same, by the end of the pattern first, see endOf; those without one are at ""
}

func newTopics() topics {
	return topics{all: make(map[string]*topic), byEnd: make(map[string]map[string]*topic)}
}

// endOf returns the end of a pattern by which it is found: the part of literalOf with the last endColonsMax colons.
func endOf(pattern string) string {
	literal := literalOf(pattern)
	from := len(literal)
	for range endColonsMax {
		i := strings.LastIndexByte(literal[:from], ':')
		if i < 0 {
			break
		}
		from = i
	}
	return literal[from:]
}

// literalOf returns the end of a pattern, from the first colon after its last special character on. The
// channel must end so, too.
func literalOf(pattern string) string {
	literal := pattern[strings.LastIndexAny(pattern, `*?[]\`)+1:]
	if i := strings.IndexByte(literal, ':'); i >= 0 {
		return literal[i:]
	}
	return ""
}

// add subscribes a connection to a pattern, unless its identity has too many patterns that are
// compared with the same channels, or too many subscriptions to them. There are at most
// similarPatternsMax such patterns for all, so that no client can make other clients' changes
// expensive. A pattern that is there already counts for the identity of each subscriber.
func (s *topics) add(c *conn, identity, text string) error {
	t, end := s.all[text], endOf(text)
	if t != nil && t.has(c) {
		return nil
	}
	own, others, subscriptions := 0, 0, 0
	for _, similar := range s.byEnd[end] {
		if n := similar.identities[identity]; n > 0 {
			own += similar.pattern.places()
			subscriptions += n
		} else {
			others += similar.pattern.places()
		}
	}
	switch {
	case end == "" && subscriptions >= broadSubscriptionsMax:
		return tooManySubscriptions("patterns without a literal end", identity,
			broadSubscriptionsMax, "end this one with :KEY, or subscribe to a channel")
	case subscriptions >= similarSubscriptionsMax:
		return tooManySubscriptions("patterns with the same end", identity,
			similarSubscriptionsMax, shareSubscription)
	}
	if t == nil {
		t = &topic{audience: newAudience(), text: text, pattern: patternOf(text)}
		if own+t.pattern.places() > quota.Share(others, similarPatternsMax) {
			return fmt.Errorf("%s has its whole quota of patterns with the same end at this node: "+
				"end this one with :KEY, have no special signs between two *, "+
				"or subscribe to a channel", identity)
		}
		if s.byEnd[end] == nil {
			s.byEnd[end] = make(map[string]*topic)
		}
		s.all[text], s.byEnd[end][text] = t, t
	}
	t.join(c, identity)
	return nil
}

func (s *topics) remove(c *conn, text string) {
	t := s.all[text]
	if t == nil || !t.has(c) {
		return
	}
	t.leave(c)
	if len(t.subscribers) > 0 {
		return
	}
	delete(s.all, text)
	end := endOf(text)
	if delete(s.byEnd[end], text); len(s.byEnd[end]) == 0 {
		delete(s.byEnd, end)
	}
}

// candidates are the topics that may stand for a channel: a few at each end that it has.
func (s *topics) candidates(channel string) (all []*topic) {
	end := ""
	for colons := 0; ; colons++ {
		for _, t := range s.byEnd[end] {
			all = append(all, t)
		}
		i := strings.LastIndexByte(channel[:len(channel)-len(end)], ':')
		if i < 0 || colons == endColonsMax {
			return all
		}
		end = channel[i:]
	}
}
