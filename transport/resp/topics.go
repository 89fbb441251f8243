package resp

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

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
