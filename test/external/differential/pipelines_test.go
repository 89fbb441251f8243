//go:build external

package differential

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A recipe is a way to lock. Its acquire has failed if the reply is null or 0.
type recipe struct{ acquire, release command }

const (
	releaseScript = `return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1])`
	// The token of the last recipe exists from the start.
	tokens = "tokens"
)

var recipes = []recipe{
	{command{"SET", "string", "me", "NX"}, command{"DEL", "string"}},
	{command{"SETNX", "script", "me"}, command{"EVAL", releaseScript, "1", "script", "me"}},
	{command{"HSETNX", "hash", "holder", "me"}, command{"HDEL", "hash", "holder"}},
	{command{"LPOP", tokens}, command{"RPUSH", tokens, "token"}},
	{command{"BLPOP", tokens, "0"}, command{"LPUSH", tokens, "token"}},
}

// An access is a way to read a lock's counter, and to write it if the new value is appended.
type access struct{ read, write command }

func accessesTo(key string) []access {
	get := command{"GET", key}
	return []access{
		{get, command{"SET", key}},
		{get, command{"EVAL", `return redis.call('set', KEYS[1], ARGV[1])`, "1", key}},
		{get, command{"EVAL", `return redis.call('set', ARGV[1], ARGV[2])`, "1", "other", key}},
		{command{"EVAL", `return redis.call('get', KEYS[1])`, "1", key}, command{"GETSET", key}},
	}
}

// TestPipelinesThatLock runs one program on Redis and on three nodes. Its clients increment
// counters under locks. They pipeline each acquire with the read, and each write with the release.
// Whatever the interleaving, the keys afterwards must be the same.
func TestPipelinesThatLock(t *testing.T) {
	var nodes []string
	for _, node := range servers.StartLockd(t, 3).Nodes {
		nodes = append(nodes, node.Address)
	}
	reference := redistest.Start(t, false)
	redistest.DeleteCounter(reference.Client)
	want := incrementUnderLocks(t, "Redis", reference.Address)
	got := incrementUnderLocks(t, "lockd", nodes...)
	require.True(t, got.agrees(want, time.Second), "-seed=%d\nlockd's keys: %v\nRedis's keys: %v", *seed, got, want)
}

// incrementUnderLocks runs the program with clients at all addresses, and returns the keys.
func incrementUnderLocks(t *testing.T, name string, addresses ...string) keyspace {
	const clients = 6
	s := newServer(t, addresses[0], 1)
	s.inspectors[0].inspect(command{"RPUSH", tokens, "token"})
	t.Run(name, func(t *testing.T) {
		for client := range clients {
			t.Run(fmt.Sprint(client), func(t *testing.T) {
				t.Parallel()
				c, choices := dial(t, addresses[client%len(addresses)], 2), random(client)
				defer hangUp([]*connection{c})
				for range min(*inputs/clients, 10000) {
					r := recipes[choices.IntN(len(recipes))]
					accesses := accessesTo("counter:" + r.acquire[1])
					c.increment(r, accesses[choices.IntN(len(accesses))])
				}
			})
		}
	})
	return s.keys()
}

// increment adds one to a counter under its lock.
func (c *connection) increment(r recipe, a access) {
	for {
		replies := c.inspect(r.acquire, a.read)
		if acquired, read := replies[0], replies[1]; !acquired.null && acquired.text != "0" {
			n, _ := strconv.Atoi(read.text) // a missing counter is 0
			c.inspect(append(slices.Clone(a.write), strconv.Itoa(n+1)), r.release)
			return
		}
	}
}
