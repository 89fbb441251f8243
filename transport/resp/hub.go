package resp

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/contain"
	"github.com/lockd-io/lockd/transport/resp/data"
)

// Changes are what happens to locks, in the order of the log. Next appends the next ones to dst, and
// waits if there are none. After an error other than ctx's, some were missed, or the node has stopped.
type Changes interface {
	Next(ctx context.Context, dst []fsm.Change) ([]fsm.Change, error)
	Close()
}

// changesAtOnce is how many changes are read at once.
const changesAtOnce = 256

// A hub tells connections what happens to locks: those that have subscribed to a channel on which a
// lock client expects the release of its locks, and those that track keys. It reads the changes only
// while there are any.
type hub struct {
	follow func() (Changes, error)
	panics *contain.Panics // the changes are those of all clients

	mu            sync.Mutex                  // guards the fields below; a connection's mutex is taken after it
	channels      map[string]*audience        // by name
	patterns      topics                      // of other channels than those of keyspace events
	keyspace      topics                      // of keyspace events
	eventChannels int                         // how many of channels are those of keyspace events
	tracked       map[string]map[*conn]*track // by the name of a lock
	trackers      map[*conn]*tracker
	steps         int                             // see pause
	awaited       map[string]map[*waiter]struct{} // by the name of a key
	stop          context.CancelFunc              // of the goroutine that reads; nil if there is none
	closed        bool
	reading       sync.WaitGroup
}

func newHub(follow func() (Changes, error), panics *contain.Panics) *hub {
	return &hub{
		follow: follow, panics: panics, channels: make(map[string]*audience),
		patterns: newTopics(), keyspace: newTopics(),
		tracked: make(map[string]map[*conn]*track), trackers: make(map[*conn]*tracker),
		awaited: make(map[string]map[*waiter]struct{}),
	}
}

// topicsOf are those that a pattern is among.
func (h *hub) topicsOf(pattern string) *topics {
	if strings.HasPrefix(pattern, keyChannels) {
		return &h.keyspace
	}
	return &h.patterns
}

// subscribe returns once no later release is missed. On an error, which says what quota the
// identity has used up, nothing has changed.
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
		if a.leave(c); len(a.subscribers) == 0 {
			delete(h.channels, name)
			if strings.HasPrefix(name, keyChannels) {
				h.eventChannels--
			}
		}
	}
	h.update()
}

// update starts or stops the reading of changes.
func (h *hub) update() {
	wanted := len(h.channels)+len(h.patterns.all)+len(h.keyspace.all)+len(h.trackers)+len(h.awaited) > 0
	switch {
	case wanted && h.stop == nil && !h.closed && h.follow != nil:
		changes, err := h.follow()
		if err != nil {
			return // the node stops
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

// read passes on changes until ctx ends.
func (h *hub) read(ctx context.Context, changes Changes) {
	buffer := make([]fsm.Change, 0, changesAtOnce)
	for {
		all, err := changes.Next(ctx, buffer)
		if err == nil && ctx.Err() == nil {
			h.pass(ctx, all)
			continue
		}
		changes.Close()
		if ctx.Err() != nil {
			return
		}
		if changes, err = h.follow(); err != nil {
			return // the node stops
		}
		h.missed()
	}
}

// pass passes on changes, unless the interest in them ends.
func (h *hub) pass(ctx context.Context, all []fsm.Change) {
	defer h.panics.Contain(protocolName, h.missed)
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := 0; i < len(all) && ctx.Err() == nil; i++ {
		change := &all[i]
		switch change.Kind {
		case fsm.ChangeGranted, fsm.ChangeEnded, fsm.ChangeExtended:
		case fsm.ChangeMessage:
			if !data.IsNodeChannel(change.Name) {
				h.publish(change.Name, change.Owner, "")
			}
			continue
		default:
			continue
		}
		for w := range h.awaited[change.Name] {
			h.wake(w)
			h.pause()
		}
		for c, t := range h.tracked[change.Name] {
			t.changed = max(t.changed, change.Index)
			h.tell(change.Name, c, t)
			h.pause()
		}
		next := (*fsm.Change)(nil)
		if i+1 < len(all) {
			next = &all[i+1]
		}
		h.tellKeyspace(change, next)
		if change.Kind == fsm.ChangeEnded && len(h.channels)+len(h.patterns.all) > 0 && (change.Reason != fsm.StatusOK || !change.ByValue) { // else its client says so
			for channel, text := range releases(change.Name, change.Owner) {
				h.publish(channel, text, change.Name)
			}
		}
	}
}

// pushAbout sends a message about a lock if the client may read that; about none in particular if name is "".
func (c *conn) pushAbout(name string, values ...any) {
	if name == "" || c.who.Load().May(access.Read, name) {
		c.push(values...)
	}
}

// publish sends a message about a lock to those who may read it; about none in particular if name is "". mu is
// held, but not all the time.
func (h *hub) publish(channel, text, name string) {
	h.publishTo(h.match(&h.patterns, channel), channel, text, name)
}

// publishTo is publish to the subscribers of the channel itself, and to those of the given patterns.
func (h *hub) publishTo(topics []*topic, channel, text, name string) {
	if a := h.channels[channel]; a != nil {
		for c := range a.subscribers {
			c.pushAbout(name, "message", channel, text)
			h.pause()
		}
	}
	for _, t := range topics {
		for c := range t.subscribers {
			c.pushAbout(name, "pmessage", t.text, channel, text)
			h.pause()
		}
	}
}

// match returns those topics that stand for a channel. Meanwhile mu is not held: clients choose the patterns.
func (h *hub) match(among *topics, channel string) []*topic {
	candidates := among.candidates(channel)
	if len(candidates) == 0 {
		return nil
	}
	h.mu.Unlock()
	defer h.mu.Lock()
	return slices.DeleteFunc(candidates, func(t *topic) bool { return !t.pattern.matches(channel) })
}

// pause lets others have mu from time to time. It is called for each step of work that grows with what clients have
// set up. What was read before can have changed then.
func (h *hub) pause() {
	if h.steps++; h.steps%stepsMax == 0 {
		h.mu.Unlock()
		h.mu.Lock()
	}
}

// say sends a message about no lock.
func (h *hub) say(channel, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.publish(channel, text, "")
}

// missed is called after changes were missed: every lock may have been released.
func (h *hub) missed() {
	defer h.panics.Contain(protocolName, nil)
	h.mu.Lock()
	defer h.mu.Unlock()
	for name := range h.tracked {
		h.doubt(name)
		h.pause()
	}
	for _, all := range h.awaited {
		for w := range all {
			h.wake(w)
			h.pause()
		}
	}
	h.doubtKeyspace()
	for channel := range h.channels {
		if text := redissonMessage(channel); text != "" { // the others name the lock, and have a timer
			h.publishTo(nil, channel, text, "")
		}
		h.pause()
	}
}
