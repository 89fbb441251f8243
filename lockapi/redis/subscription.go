package redis

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/internal/wait"
)

// pingInterval is how often a subscription writes to its connection, to notice that it is broken.
const pingInterval = 3 * time.Second

// A subscription receives one server's release messages for the keys that this process waits for.
type subscription struct {
	server *server
	pubsub *redis.PubSub
	more   chan struct{} // capacity 1: changed is not empty

	mu      sync.Mutex     // guards the fields below; never held during a request to Redis
	readers map[string]int // count per name
	changed []string       // names that may have gained their first reader or lost their last
}

func newSubscription(ctx context.Context, s *server) *subscription {
	return &subscription{
		server: s, pubsub: s.client.Subscribe(ctx), more: make(chan struct{}, 1), readers: make(map[string]int),
	}
}

// follow adjusts the number of readers of a name.
func (n *subscription) follow(name string, readers int) {
	n.mu.Lock()
	before := n.readers[name]
	n.readers[name] = before + readers
	if n.readers[name] == 0 {
		delete(n.readers, name)
	}
	if before == 0 || before+readers == 0 {
		n.changed = append(n.changed, name)
	}
	n.mu.Unlock()
	wait.Wake(n.more)
}

// subscribe keeps the subscribed channels up to date until ctx is done. An unresponsive Redis
// blocks only this goroutine; go-redis resubscribes when it reconnects.
func (n *subscription) subscribe(ctx context.Context) {
	subscribed := make(map[string]bool)
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()
	for {
		select {
		case <-n.more:
		case <-ping.C:
			_ = n.pubsub.Ping(ctx)
		case <-ctx.Done():
			return
		}
		var begin, end []string
		n.mu.Lock()
		for _, name := range n.changed {
			switch wanted := n.readers[name] > 0; {
			case wanted == subscribed[name]:
			case wanted:
				subscribed[name] = true
				begin = append(begin, n.channel(name))
			default:
				delete(subscribed, name)
				end = append(end, n.channel(name))
			}
		}
		n.changed = nil
		n.mu.Unlock()
		if len(begin) > 0 {
			_ = n.pubsub.Subscribe(ctx, begin...)
		}
		if len(end) > 0 {
			_ = n.pubsub.Unsubscribe(ctx, end...)
		}
	}
}

func (n *subscription) channel(name string) string { return channelPrefix + n.server.prefix + name }

// run calls hear for each message. An empty message means that the name may be free: it was
// released, or earlier messages were missed.
func (n *subscription) run(ctx context.Context, hear func(name, message string)) {
	for failures := 0; ctx.Err() == nil; {
		message, err := n.pubsub.Receive(ctx) // go-redis's own loop would redial ten times a second
		if err != nil && !isRefusedSubscription(err) {
			wait.For(ctx, nil, backoff(failures))
			failures++
		}
		channel, text := "", ""
		switch m := message.(type) {
		case *redis.Pong:
			failures = 0
		case *redis.Subscription:
			channel = m.Channel
		case *redis.Message:
			channel, text = m.Channel, m.Payload
		}
		if name, ours := strings.CutPrefix(channel, n.channel("")); ours {
			hear(name, text)
		}
	}
}

// isRefusedSubscription reports whether err is the reply to a SUBSCRIBE or UNSUBSCRIBE. Nothing
// retries those, because waiters also poll, and a pause would let the replies pile up.
func isRefusedSubscription(err error) bool {
	return isReply(err) && (strings.Contains(err.Error(), "channel") || strings.Contains(err.Error(), "subscribe"))
}
