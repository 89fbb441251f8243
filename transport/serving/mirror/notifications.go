package mirror

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// listen marks guarded names on keyspace notifications until ctx is done. It is only an
// optimization: the periodic checks find whatever it misses.
//
// Redis sends notifications if notify-keyspace-events includes "K$gx". Even without them, the
// subscription reveals a reconnect, after which Redis may have restarted and lost its keys.
func (m *Mirror) listen(ctx context.Context) {
	if len(m.guarded.prefixes) == 0 {
		return
	}
	channel := fmt.Sprintf("__keyspace@%d__:", m.server.client.Options().DB)
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "]", `\]`)
	var patterns []string
	for _, prefix := range m.guarded.prefixes {
		patterns = append(patterns, escape.Replace(channel+prefix)+"*")
	}
	subscribe := func() *redis.PubSub { return m.server.client.PSubscribe(ctx, patterns...) }
	stay(ctx, subscribe, func(message any, _ error) {
		switch message := message.(type) {
		case *redis.Subscription:
			m.markGuarded(ctx)
		case *redis.Message:
			name := strings.TrimPrefix(message.Channel, channel)
			freed := message.Payload == "del" || message.Payload == "expired" || message.Payload == "evicted"
			if freed && api.ValidName(name) { // not every key is a name, and a probe's never is
				m.guarded.add(name, mark{check: true})
			}
		}
	})
}

// stay keeps a subscription until ctx is done, and passes each message or error to handle.
// go-redis's own loop would not back off.
func stay(ctx context.Context, subscribe func() *redis.PubSub, handle func(message any, err error)) {
	for failures := 0; ; failures++ {
		began := time.Now()
		receive(ctx, subscribe(), handle)
		if time.Since(began) > subscribeRetryMax {
			failures = 0
		}
		if !wait.For(ctx, nil, wait.Backoff(failures, retryMin, subscribeRetryMax)) {
			return
		}
	}
}

// receive handles one subscription until it fails, and closes it.
func receive(ctx context.Context, subscription *redis.PubSub, handle func(message any, err error)) {
	defer subscription.Close()
	defer context.AfterFunc(ctx, func() { _ = subscription.Close() })()
	for {
		message, err := subscription.Receive(ctx)
		handle(message, err)
		if err != nil {
			return
		}
	}
}
