//go:build external

package redis

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

const (
	ownID    = "lockd:OWN:1::"
	waiterID = "lockd:WAITER:1::"
	future   = "9000000000000" // in ms
)

// In every state of a lock and its queue, a script has the same reply, keys and messages with its
// short path as without.
func TestShortPaths(t *testing.T) {
	t.Parallel()
	client := redistest.Start(t, false).Client
	keys := [][]any{
		{"ping"}, {"set", "x", "theirs"}, {"set", "x", ownID + "7"}, {"set", "x", "lockd:OWN:12::7"}, {"lpush", "x", "a"},
		{"hset", "x", limitField, 0, ownID, future + " 1 7"}, {"hset", "x", limitField, 0, waiterID, "1 1 7"},
		{"set", "x", ownID + "7" + appended}, {"set", "x", ownID + "7x"},
	}
	queues := [][]any{
		{"ping"}, {"set", "lockd:queue:x", "not a queue"}, {"hset", "lockd:queue:x", waiterID, "1 1 60000"},
		{"hset", "lockd:queue:x", waiterID, "1 " + future + " 60000"},
		{"hset", "lockd:queue:x", ownID, "1 " + future + " 60000"},
	}
	for _, key := range keys {
		for _, queue := range queues {
			for short, calls := range shortPathCalls() {
				whole := map[string]string{acquireFree: acquireScript, releaseUnwanted: releaseScript}[short]
				for _, c := range calls {
					want := effectOf(t, client, strings.Replace(whole, short, "", 1), c, key, queue)
					require.Equal(t, want, effectOf(t, client, whole, c, key, queue), "%v, %v, %v", key, queue, c)
				}
			}
		}
	}
}

// shortPathCalls returns calls that each short path takes, and some that it must leave alone.
func shortPathCalls() map[string][]call {
	s, x := new(server), backend.Exclusive("x")
	release := func(left int, names ...string) call {
		c := call{keys: names}
		for _, argument := range []any{ownID, left} {
			for range names {
				c.arguments = append(c.arguments, argument)
			}
		}
		s.addOwn(&c, channelPrefix)
		return c
	}
	return map[string][]call{
		acquireFree: {
			s.acquireCall(ownID, []api.LockSpec{x}, time.Hour, 0, asker{}, ""),
			s.acquireCall(ownID, []api.LockSpec{x}, time.Hour, 0, asker{who: ownID}, ownerFieldOf("anna")),
			s.acquireCall(ownID, []api.LockSpec{x}, time.Hour, 77, asker{}, ""),
			s.acquireCall(ownID, []api.LockSpec{x, backend.Exclusive("y")}, time.Hour, 0, asker{}, ""),
			s.acquireCall(ownID, []api.LockSpec{backend.Shared("x")}, time.Hour, 0, asker{}, ""),
		},
		releaseUnwanted: {release(0, "x"), release(3600000, "x"), release(0, "x", "y")},
	}
}

// effectOf runs a script after the setup commands, and describes all that it did, except for times.
func effectOf(t *testing.T, client *redis.Client, script string, c call, setup ...[]any) (effect []string) {
	t.Helper()
	ctx := t.Context()
	ahead := strconv.Itoa(9e15) // of the clock, so that tokens are repeatable
	for _, command := range append([][]any{{"flushall"}, {"set", counterKey, ahead}}, setup...) {
		require.NoError(t, client.Do(ctx, command...).Err())
	}
	messages := client.Subscribe(ctx, channelPrefix+"x", channelPrefix+"lockd:WAITER")
	defer messages.Close()
	for range 2 {
		_, err := messages.Receive(ctx)
		require.NoError(t, err)
	}
	reply, err := client.Eval(ctx, script, c.keys, c.arguments...).Result()
	require.NoError(t, err)
	effect = append(effect, fmt.Sprint(reply))
	for _, key := range c.keys {
		fields := client.HGetAll(ctx, key).Val()
		for field := range fields {
			fields[field] = ""
		}
		life := client.PTTL(ctx, key).Val()
		effect = append(effect, fmt.Sprint(key, client.Get(ctx, key).Val(), fields, life > 0, life > time.Minute))
	}
	require.NoError(t, client.Publish(ctx, channelPrefix+"x", "end").Err())
	for {
		m, err := messages.ReceiveMessage(ctx)
		require.NoError(t, err)
		if m.Payload == "end" {
			return effect
		}
		effect = append(effect, m.String())
	}
}
