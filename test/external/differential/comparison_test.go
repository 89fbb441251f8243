//go:build external

package differential

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

var (
	seed   = flag.Uint64("seed", 1, "the seed of the generators")
	inputs = flag.Int("inputs", 2000, "how many inputs each generator produces")
)

// random returns the source of a run's nth sequence or program, which is independent of the others.
func random(n int) *rand.Rand { return rand.New(rand.NewPCG(*seed, uint64(n))) }

// A comparison is a lockd node and a Redis server that have the same keys.
type comparison struct {
	t            *testing.T
	lockd, redis *server
	node         *launcher.Node
	redisMajor   int // Redis's major version
	tally        tally

	cleared time.Time // when the servers last had no keys
	history []string  // the accepted inputs since then
	keys    keyspace  // Redis's, after the last of those
}

// start starts both servers, with a RESP2 client and a RESP3 client. Inputs must use only the
// given number of databases.
func start(t *testing.T, databases int) *comparison {
	t.Helper()
	t.Setenv("LC_ALL", "C")                           // Redis's Lua compares strings in its locale
	redis := redistest.Start(t, false, "--hz", "500") // so that a blocking command times out promptly
	node := servers.StartLockd(t, 1).Nodes[0]
	c := &comparison{
		t: t, node: node, lockd: newServer(t, node.Address, databases), redis: newServer(t, redis.Address, databases),
	}
	_, version, _ := strings.Cut(c.redis.inspectors[0].inspect(command{"INFO", "server"})[0].text, "redis_version:")
	major, _, _ := strings.Cut(version, ".")
	var err error
	c.redisMajor, err = strconv.Atoi(major)
	require.NoError(t, err, "Redis's version")
	t.Logf("-seed=%d, Redis %s", *seed, strings.Fields(version)[0])
	c.connect(2, 3)
	c.clear()
	return c
}

// connect replaces the clients with new ones, one for each protocol.
func (c *comparison) connect(protocols ...int) {
	c.lockd.connect(protocols)
	c.redis.connect(protocols)
}

// clear deletes all keys. It must follow a difference.
func (c *comparison) clear() {
	c.lockd.clear()
	c.redis.clear()
	c.cleared, c.history, c.keys = time.Now(), nil, nil
}

// tolerance bounds the difference of two clock readings, however busy the host is: both servers
// have set and read every expiry since clear. An input's TTLs must outlast the test, and should be
// hours apart, so that a wrong one shows.
func (c *comparison) tolerance() time.Duration { return time.Since(c.cleared) + time.Second }

// An input is what lockd accepts or refuses as a whole: one command, or all from MULTI to EXEC.
type input struct {
	client   int
	commands []command
	forRedis []command // replaces commands, if Redis lacks them
	pushes   int       // how many values the client receives besides one reply for each command
	// canonical, if set, is applied to each server's reply to each command. It removes what is
	// unspecified, with value.unordered and value.reading.
	canonical func(index int, reply value) value
}

func (in input) ask(s *server) []value {
	replies := s.clients[in.client].ask(in.commands...)
	if in.canonical != nil {
		for i, reply := range replies {
			replies[i] = in.canonical(i, reply)
		}
	}
	for i := 0; i < in.pushes && !slices.ContainsFunc(replies, value.isError); i++ {
		replies = append(replies, s.clients[in.client].receive())
	}
	return replies
}

// An outcome is the result of one input.
type outcome struct {
	replies    []value // lockd's
	refusal    string  // lockd's error, if it refused
	difference string  // how lockd broke the rule, if it did
}

// check is like compare, but counts the input, and ends the test after a difference.
func (c *comparison) check(in input) outcome {
	c.t.Helper()
	earlier := c.history
	o := c.compare(in)
	c.tally.add(o)
	if o.difference != "" {
		c.t.Fatalf("-seed=%d, after:\n%s\nthis differs:\n%s\n%s",
			*seed, strings.Join(earlier, "\n"), c.describe(in), o.difference)
	}
	return o
}

// compare applies the rule to one input. Redis does not get an input that lockd has refused.
func (c *comparison) compare(in input) outcome {
	o := outcome{replies: in.ask(c.lockd)}
	if i := slices.IndexFunc(o.replies, isRefusal); i >= 0 {
		o.refusal = o.replies[i].text
		if strings.EqualFold(in.commands[0][0], "MULTI") {
			c.redis.clients[in.client].inspect(command{"UNWATCH"}) // as EXEC has done in lockd
		}
		if keys := c.lockd.keys(); !keys.agrees(c.keys, c.tolerance()) {
			o.difference = fmt.Sprintf("lockd refused: %s\nkeys before: %v\nkeys after:  %v", o.refusal, c.keys, keys)
		}
		return o
	}
	c.history = append(c.history, c.describe(in))
	if in.forRedis != nil {
		in.commands = in.forRedis
	}
	want := in.ask(c.redis)
	c.keys = c.redis.keys()
	keys := c.lockd.keys()
	switch tolerance := c.tolerance(); {
	case !slices.EqualFunc(o.replies, want, func(a, b value) bool { return a.agrees(b, tolerance) }):
		o.difference = fmt.Sprintf("lockd: %v\nRedis: %v", o.replies, want)
	case !keys.agrees(c.keys, tolerance):
		o.difference = fmt.Sprintf("both replied %v\nlockd's keys: %v\nRedis's keys: %v", want, keys, c.keys)
	}
	return o
}

// isRefusal reports whether lockd declined to run a request. On a busy host, it can say TRYAGAIN.
func isRefusal(reply value) bool { return reply.code() == "LOCKD" || reply.code() == "TRYAGAIN" }

func (c *comparison) describe(in input) string {
	shown := make([]string, len(in.commands))
	for i, words := range in.commands {
		shown[i] = words.String()
	}
	protocol := c.lockd.clients[in.client].protocol
	return fmt.Sprintf("client %d, RESP%d: %s", in.client, protocol, strings.Join(shown, "; "))
}
