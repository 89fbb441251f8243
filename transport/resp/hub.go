package resp

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// changeStream is a stream of lock changes in log order. Next appends the next changes to dst,
// blocking until there are some. An error other than ctx's means that changes were missed or the
// node has stopped.
type changeStream interface {
	Next(ctx context.Context, dst []api.Change) ([]api.Change, error)
	Close()
}

// changeBatchSize is the number of changes read per call to Next.
const changeBatchSize = 256

// A hub delivers lock changes to connections that subscribe to channels, track keys or block on
// them. It reads changes only while there are such connections, or refused names.
type hub struct {
	follow     func() (changeStream, error)
	panics     *contain.Panics // the hub handles every client's changes
	server     *server
	ownChannel string // see unblockedChannel

	mu            sync.Mutex                  // guards the fields below; taken before conn.mu
	channels      map[string]*audience        // by name
	patterns      topics                      // except for keyspace events
	keyspace      topics                      // patterns for keyspace events
	eventChannels int                         // number of keyspace event channels in channels
	tracked       map[string]map[*conn]*track // by lock name
	trackers      map[*conn]*tracker
	steps         int                             // see yield
	awaited       map[string]map[*waiter]struct{} // by lock name
	refused       map[string]bool                 // blocked names that clients have read
	stop          context.CancelFunc              // stops the reader goroutine; nil if none is running
	closed        bool
	reading       sync.WaitGroup
}

func newHub(s *server, follow func() (changeStream, error), panics *contain.Panics) *hub {
	return &hub{
		follow: follow, panics: panics, channels: make(map[string]*audience),
		patterns: newTopics(), keyspace: newTopics(),
		tracked: make(map[string]map[*conn]*track), trackers: make(map[*conn]*tracker),
		awaited: make(map[string]map[*waiter]struct{}), refused: make(map[string]bool),
		server: s, ownChannel: unblockedChannel + rand.Text(),
	}
}

// topicsOf returns the set that a pattern belongs to.
func (h *hub) topicsOf(pattern string) *topics {
	if strings.HasPrefix(pattern, keyChannels) {
		return &h.keyspace
	}
	return &h.patterns
}

// subscribe adds a subscription; no release after it returns is missed. An error names the quota
// that the identity has exhausted, and leaves the hub unchanged.
func (h *hub) subscribe(c *conn, identity, name string, pattern bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	defer h.update()
	if pattern {
		return h.topicsOf(name).add(c, identity, name)
	}
	return h.addToChannel(c, identity, name)
}

func (h *hub) addToChannel(c *conn, identity, name string) error {
	a, events := h.channels[name], strings.HasPrefix(name, keyChannels)
	limit := channelSubscriptionsMax
	if events {
		limit = similarSubscriptionsMax
	}
	switch {
	case a == nil:
		a = newAudience()
		h.channels[name] = a
		if events {
			h.eventChannels++
		}
	case a.has(c):
		return nil
	case a.identities[identity] >= limit:
		return tooManySubscriptions("one channel", identity, limit, shareSubscription)
	}
	a.join(c, identity)
	return nil
}

func (h *hub) unsubscribe(c *conn, name string, pattern bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if pattern {
		h.topicsOf(name).remove(c, name)
	} else if a := h.channels[name]; a.has(c) {
		a.leave(c)
		if len(a.subscribers) == 0 {
			delete(h.channels, name)
			if strings.HasPrefix(name, keyChannels) {
				h.eventChannels--
			}
		}
	}
	h.update()
}

// update starts or stops reading changes as needed.
func (h *hub) update() {
	wanted := len(h.channels)+len(h.patterns.all)+len(h.keyspace.all)+len(h.trackers)+len(h.awaited)+len(h.refused) > 0
	switch {
	case wanted && h.stop == nil && !h.closed && h.follow != nil:
		changes, err := h.follow()
		if err != nil {
			return // the node is stopping
		}
		ctx, stop := context.WithCancel(context.Background())
		h.stop = stop
		h.reading.Go(func() { h.read(ctx, changes) })
	case !wanted && h.stop != nil:
		h.stop()
		h.stop = nil
	}
}

func (h *hub) close() {
	h.mu.Lock()
	h.closed = true
	if h.stop != nil {
		h.stop()
	}
	h.mu.Unlock()
	h.reading.Wait()
}

// read delivers changes until ctx is done.
func (h *hub) read(ctx context.Context, changes changeStream) {
	buffer := make([]api.Change, 0, changeBatchSize)
	for {
		all, err := changes.Next(ctx, buffer)
		if err == nil && ctx.Err() == nil {
			h.deliver(ctx, all)
			continue
		}
		changes.Close()
		if ctx.Err() != nil {
			return
		}
		if changes, err = h.follow(); err != nil {
			return // the node is stopping
		}
		h.missed()
	}
}

// deliver delivers a batch of changes, stopping early if ctx is done.
func (h *hub) deliver(ctx context.Context, all []api.Change) {
	defer h.panics.Contain(protocolName, h.missed)
	h.mu.Lock()
	defer h.mu.Unlock()
	var flipped flips
	for i := 0; i < len(all) && ctx.Err() == nil; i++ {
		change := &all[i]
		if change.Prefix || change.Unheld {
			flipped.add(change.Name, change.Prefix, change.Index)
		}
		switch change.Kind {
		case api.ChangeGranted, api.ChangeEnded, api.ChangeExtended:
		case api.ChangeMessage:
			if !data.IsNodeChannel(change.Name) {
				h.publish(change.Name, change.Message, "")
			} else if strings.HasPrefix(change.Name, unblockedChannel) && change.Name != h.ownChannel {
				flipped.add(change.Message, false, change.Index)
			}
			continue
		default:
			continue
		}
		if change.Kind == api.ChangeGranted && h.refused[change.Name] { // to the waiter that blocked it
			flipped.add(change.Name, false, change.Index)
		}
		h.notifyReaders(change.Name, change.Index)
		next := (*api.Change)(nil)
		if i+1 < len(all) {
			next = &all[i+1]
		}
		h.notifyKeyspace(change, next)
		// otherwise the client publishes it
		if change.Kind == api.ChangeEnded && (change.Reason != api.StatusOK || !change.ByValue) {
			h.publishRelease(change.Name, change.Owner)
		}
	}
	if flipped.names != nil {
		h.reviewFlips(&flipped)
	}
}

// notifyReaders notifies the connections that block on a lock or track it. mu must be held.
func (h *hub) notifyReaders(name string, changed api.Index) {
	for w := range h.awaited[name] {
		h.wake(w)
		h.yield()
	}
	for c, t := range h.tracked[name] {
		t.changed = max(t.changed, changed)
		h.notify(name, c, t)
		h.yield()
	}
}

// publishRelease announces on lock clients' channels that a lock is free. mu must be held.
func (h *hub) publishRelease(name, value string) {
	if len(h.channels)+len(h.patterns.all) == 0 {
		return
	}
	for channel, text := range releases(name, value) {
		h.publish(channel, text, name)
	}
}

// pushAbout pushes a message about a lock if the client may read the lock. An empty name skips the
// check.
func (c *conn) pushAbout(name string, values ...any) {
	if name == "" || c.who.Load().May(access.Read, name) {
		c.push(values...)
	}
}

// publish sends a message about a lock to the subscribers that may read the lock, or to all if name
// is empty. mu must be held, and is released temporarily.
func (h *hub) publish(channel, text, name string) {
	h.publishTo(h.match(&h.patterns, channel), channel, text, name)
}

// publishTo is like publish, but takes the matching patterns as an argument.
func (h *hub) publishTo(topics []*topic, channel, text, name string) {
	if a := h.channels[channel]; a != nil {
		for c := range a.subscribers {
			c.pushAbout(name, "message", channel, text)
			h.yield()
		}
	}
	for _, t := range topics {
		for c := range t.subscribers {
			c.pushAbout(name, "pmessage", t.text, channel, text)
			h.yield()
		}
	}
}

// match returns the topics that match a channel. It releases mu while matching, because clients
// control the patterns.
func (h *hub) match(among *topics, channel string) []*topic {
	candidates := among.candidates(channel)
	if len(candidates) == 0 {
		return nil
	}
	h.mu.Unlock()
	defer h.mu.Lock()
	return slices.DeleteFunc(candidates, func(t *topic) bool { return !t.pattern.matches(channel) })
}

// yield periodically releases mu. Call it for each step of any work whose size clients control.
// State read before the call might be stale afterwards.
func (h *hub) yield() {
	h.steps++
	if h.steps%stepsMax == 0 {
		h.mu.Unlock()
		h.mu.Lock()
	}
}

// announce publishes a message that concerns no lock.
func (h *hub) announce(channel, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.publish(channel, text, "")
}

// missed handles a gap in the changes, during which any lock might have been released.
func (h *hub) missed() {
	defer h.panics.Contain(protocolName, nil)
	h.mu.Lock()
	defer h.mu.Unlock()
	for name := range h.tracked {
		h.invalidate(name)
		h.yield()
	}
	for _, all := range h.awaited {
		for w := range all {
			h.wake(w)
			h.yield()
		}
	}
	h.review(slices.Collect(maps.Keys(h.refused)), lastIndex)
	h.invalidateKeyspace()
	for channel := range h.channels {
		if text := redissonMessage(channel); text != "" { // other clients need the lock's name, and use timers
			h.publishTo(nil, channel, text, "")
		}
		h.yield()
	}
}
