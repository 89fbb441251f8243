package mirror

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"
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
	subscription := m.server.client.PSubscribe(ctx, patterns...)
	defer subscription.Close()
	all := subscription.ChannelWithSubscriptions()
	for {
		select {
		case message := <-all:
			switch message := message.(type) {
			case *redis.Subscription:
				m.markAll(ctx, m.guarded)
			case *redis.Message:
				if message.Payload == "del" || message.Payload == "expired" || message.Payload == "evicted" {
					m.guarded.add(strings.TrimPrefix(message.Channel, channel), mark{check: true})
				}
			}
		case <-ctx.Done():
			return
		}
	}
}
