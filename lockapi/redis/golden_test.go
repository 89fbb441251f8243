//go:build external

package redis_test

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	lockredis "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/golden"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestLayoutGolden(t *testing.T) {
	golden.Layout(t, "redis", func(w io.Writer) {
		printHolds(t, w)
		printQueue(t, w)

		all := []*server{startNewServer(t), startNewServer(t), startNewServer(t)}
		u := layoutUser(t, urlOf(all)+"&", "redlock")
		storetest.Hold(t, u.Mutex("exclusive"))
		storetest.Hold(t, u.All(lockapi.Shared("shared")))
		printKeys(t, w, "redlock", all[0].client, all[1].client, all[2].client)

		printCluster(t, w)
		printOwners(t, w)
	})
}

// layoutUser returns a process of its own. url ends with a separator for the next parameter.
func layoutUser(t *testing.T, url, label string) *lockapi.Client {
	return storetest.User(t, url+"prefix=app/&durable=true", lockapi.Options{Label: label, TTL: 4 * time.Minute})
}

func printHolds(t *testing.T, w io.Writer) {
	s := startNewServer(t)
	u := layoutUser(t, s.url()+"?", "a: label")
	grants := []*lockapi.Grant{
		storetest.Hold(t, u.Mutex("exclusive").WithMinHold(time.Hour)),
		storetest.Hold(t, u.All(lockapi.Shared("shared")).WithMinHold(time.Hour)),
		storetest.Hold(t, u.All(lockapi.Permits("semaphore", 2, 3)).WithMinHold(time.Hour)),
	}
	printKeys(t, w, "new counter", s.client)
	printKeys(t, w, "held", s.client)
	for _, g := range grants {
		require.NoError(t, g.Release(t.Context()))
	}
	printKeys(t, w, "min hold", s.client)
}

func printOwners(t *testing.T, w io.Writer) {
	const owner = "a: b"
	s := startNewServer(t)
	both := layoutUser(t, s.url()+"?", "holder").All(lockapi.Exclusive("x"), lockapi.Shared("y"))
	storetest.Hold(t, both.WithReentrantOwner(owner))
	storetest.Queue(t, layoutUser(t, s.url()+"?", "waiter").Mutex("x").WithReentrantOwner(owner))
	printKeys(t, w, "owner", s.client)
}

func printQueue(t *testing.T, w io.Writer) {
	s, ctx := startNewServer(t), storetest.Context(t)
	user := func(label string) *lockapi.Client { return layoutUser(t, s.url()+"?", label) }
	awaitChannels := func(n int) {
		kit.WaitFor(t, "the waiters have subscribed", func() bool {
			return len(s.client.PubSubChannels(ctx, "*").Val()) == n
		})
	}
	messages := s.client.PSubscribe(ctx, "*")
	defer messages.Close()
	_, err := messages.Receive(ctx)
	require.NoError(t, err)

	held := storetest.Hold(t, user("holder").Mutex("x"))
	first := storetest.Queue(t, user("first").Mutex("x"))
	awaitChannels(1)
	require.NoError(t, held.Release(ctx))
	held = storetest.Granted(t, first)
	printMessages(t, w, "handoff", messages, 1)

	storetest.Queue(t, user("second").Mutex("x"))
	storetest.Queue(t, user("reader").All(lockapi.Shared("x")))
	awaitChannels(4) // one per waiting process, and the reader's
	printKeys(t, w, "queue", s.client)
	require.NoError(t, held.Release(ctx))
	printMessages(t, w, "release", messages, 2)
}

// printCluster uses a Cluster of one server: only the keys' names matter.
func printCluster(t *testing.T, w io.Writer) {
	s, ctx := startNewServer(t, "--cluster-enabled", "yes", "--cluster-port", freePort(t)), storetest.Context(t)
	require.NoError(t, s.client.ClusterAddSlotsRange(ctx, 0, 16383).Err())
	kit.WaitFor(t, "the Cluster is up", func() bool {
		return strings.Contains(s.client.ClusterInfo(ctx).Val(), "cluster_state:ok")
	})
	storetest.Hold(t, layoutUser(t, s.url()+"?mode=cluster&", "holder").Mutex("x"))
	storetest.Queue(t, layoutUser(t, s.url()+"?mode=cluster&", "waiter").Mutex("x"))
	printKeys(t, w, "cluster", s.client)
}

func printMessages(t *testing.T, w io.Writer, step string, messages *redis.PubSub, count int) {
	for range count {
		m, err := messages.ReceiveMessage(storetest.Context(t))
		require.NoError(t, err)
		fmt.Fprintln(w, normalize(fmt.Sprintf("%s: publish %s %q", step, m.Channel, m.Payload)))
	}
}

// printKeys prints what any of the servers has, since Redlock does not wait for the slowest.
func printKeys(t *testing.T, w io.Writer, step string, servers ...*redis.Client) {
	ctx := t.Context()
	var lines []string
	for _, c := range servers {
		for _, key := range c.Keys(ctx, "*").Val() {
			if strings.HasSuffix(key, ":new") != (step == "new counter") { // it expires soon
				continue
			}
			kind := c.Type(ctx, key).Val()
			head := fmt.Sprintf("%s: %s %s expires=%t", step, kind, key, c.PTTL(ctx, key).Val() > 0)
			if kind != "hash" {
				lines = append(lines, normalize(fmt.Sprintf("%s %q", head, c.Get(ctx, key).Val())))
			}
			for field, value := range c.HGetAll(ctx, key).Val() {
				lines = append(lines, normalize(fmt.Sprintf("%s %q %q", head, field, value)))
			}
		}
	}
	slices.Sort(lines)
	fmt.Fprintln(w, strings.Join(slices.Compact(lines), "\n"))
}

// normalize replaces what differs between runs. A long number's size shows its scale.
func normalize(line string) string {
	line = regexp.MustCompile(`\b\d{13,16}\b`).ReplaceAllStringFunc(line, scaleOf)
	for pattern, name := range map[string]string{
		`\b[A-Z2-7]{26}\b`: "PROCESS", `\b[0-9a-f]{40}\b`: "SHA1",
	} {
		line = regexp.MustCompile(pattern).ReplaceAllString(line, name)
	}
	return line
}

// scaleOf returns the scale on which a number is within two hours of now, or the number.
func scaleOf(digits string) string {
	n, _ := strconv.ParseInt(digits, 10, 64)
	from, to := time.Now().Add(-2*time.Hour), time.Now().Add(2*time.Hour)
	switch {
	case from.UnixMilli() < n && n < to.UnixMilli():
		return "MILLISECONDS"
	case from.UnixMicro() < n && n < to.UnixMicro():
		return "MICROSECONDS"
	case int64(lockredis.FloorAt(from)) < n && n < int64(lockredis.FloorAt(to)):
		return "TOKEN"
	}
	return digits
}
