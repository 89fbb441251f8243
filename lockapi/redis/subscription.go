package redis

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// silentPings is after how many ping intervals without any reply a connection is replaced.
	silentPings = 3
	// patienceMin is how long a new connection has to subscribe before the master must see it. That
	// doubles with each connection in a row that it does not see, as under an ACL without channels.
	patienceMin, patienceMax = time.Second, time.Minute
)

// pingInterval is how often a subscription pings its server. Only tests change it.
var pingInterval = 3 * time.Second

// A subscription receives one server's release messages for the keys that this process waits for.
//
// Other processes take this one for dead unless the master has its subscription. But a former
// master does not close its subscribers' connections, and go-redis redials only one that breaks. So
// the connection is replaced if it is silent, or if the master's reply to a waiter says that it
// does not see it.
type subscription struct {
	server *server
	ping   time.Duration // pingInterval
	more   chan struct{} // capacity 1: changed is not empty

	mu      sync.Mutex     // guards the fields below; never held during a request to Redis
	readers map[string]int // count per name
	changed []string       // names that may have gained their first reader or lost their last
	hangUp  func()         // ends the current connection
	due     time.Duration  // from when the master must see it; 0 until a waiter has been queued
	unseen  int            // connections in a row that the master did not see
}

func newSubscription(s *server) *subscription {
	return &subscription{
		server: s, ping: pingInterval, more: make(chan struct{}, 1), readers: make(map[string]int), hangUp: func() {},
	}
}

// noteSeen records whether the master saw this process's subscription when it queued a request.
func (n *subscription) noteSeen(seen bool, sent time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case seen:
		n.unseen, n.due = 0, sent
	case n.due == 0: // a process subscribes only once it has to wait
		n.due = sent + patienceMin
	//fault:redis-subscription-stays-behind false
	case sent >= n.due:
		n.due = sent + min(patienceMin<<min(n.unseen, 10), patienceMax)
		n.unseen++
		n.hangUp()
	}
}

// run calls hear for each message, on one connection after another, until ctx is done. An empty
// message means that the name may be free: it was released, or earlier messages were missed.
func (n *subscription) run(ctx context.Context, hear func(name, message string)) {
	var all sync.WaitGroup // a silent server delays the end of its connection, but not the next one
	defer all.Wait()
	for ctx.Err() == nil {
		current, hangUp := context.WithCancel(ctx)
		n.mu.Lock()
		n.hangUp = hangUp
		n.mu.Unlock()
		pubsub := n.server.client.Subscribe(current)
		all.Go(func() { n.subscribe(current, pubsub) })
		all.Go(func() {
			defer hangUp()
			n.receive(current, pubsub, hear)
		})
		<-current.Done()
		all.Go(func() { _ = pubsub.Close() })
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

// subscribe keeps a connection's channels up to date until ctx is done. An unresponsive Redis
// blocks only this goroutine; go-redis resubscribes when it reconnects.
func (n *subscription) subscribe(ctx context.Context, pubsub *redis.PubSub) {
	n.mu.Lock()
	n.changed = slices.AppendSeq(n.changed, maps.Keys(n.readers))
	n.mu.Unlock()
	wait.Wake(n.more)
	subscribed := make(map[string]bool)
	ping := time.NewTicker(n.ping)
	defer ping.Stop()
	for {
		select {
		case <-n.more:
		case <-ping.C:
			_ = pubsub.Ping(ctx)
		case <-ctx.Done():
			return
		}
		var begin, end []string
		n.mu.Lock()
		if ctx.Err() != nil { // the changes are for its successor
			n.mu.Unlock()
			wait.Wake(n.more)
			return
		}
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
			_ = pubsub.Subscribe(ctx, begin...)
		}
		if len(end) > 0 {
			_ = pubsub.Unsubscribe(ctx, end...)
		}
	}
}

func (n *subscription) channel(name string) string { return channelPrefix + n.server.prefix + name }

// receive calls hear for each message, until ctx is done or the connection is silent.
func (n *subscription) receive(ctx context.Context, pubsub *redis.PubSub, hear func(name, message string)) {
	for failures := 0; ctx.Err() == nil; {
		// go-redis's own loop would redial ten times a second.
		message, err := pubsub.ReceiveTimeout(ctx, silentPings*n.ping)
		//fault:redis-subscription-ignores-silence false
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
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
