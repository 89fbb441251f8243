//go:build external

package mirror

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/golden"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestLayoutGolden(t *testing.T) {
	w := newWorld(t)
	c := w.redis.Client
	redistest.DeleteCounter(c)
	u := w.newClientWith(lockapi.Options{Label: "label"})
	await := func(name, holders string) {
		kit.WaitFor(t, "it is published", func() bool {
			return c.HGet(w.ctx, publishedMark+name, "holders").Val() == holders
		})
	}
	for _, spec := range []lockapi.LockSpec{
		lockapi.Exclusive("shown/exclusive"), lockapi.Shared("shown/shared"), lockapi.Permits("shown/semaphore", 2, 3),
	} {
		storetest.Hold(t, u.All(spec).WithReentrantOwner("owner"))
		await(spec.Name, "1")
	}
	released := w.acquire("shown/released")
	await("shown/released", "1")
	w.release(released)
	await("shown/released", "0")

	var lines []string
	for _, key := range c.Keys(w.ctx, "*").Val() {
		kind := c.Type(w.ctx, key).Val()
		head := fmt.Sprintf("%s %s expires=%t", kind, key, c.PTTL(w.ctx, key).Val() > 0)
		if kind != "hash" {
			lines = append(lines, normalize(fmt.Sprintf("%s %q", head, c.Get(w.ctx, key).Val())))
		}
		for field, value := range c.HGetAll(w.ctx, key).Val() {
			lines = append(lines, normalize(fmt.Sprintf("%s %s %q", head, field, value)))
		}
	}
	slices.Sort(lines)
	golden.Layout(t, "mirror", func(w io.Writer) { fmt.Fprintln(w, strings.Join(lines, "\n")) })
}

// normalize replaces what differs between runs.
func normalize(line string) string {
	line = regexp.MustCompile(`\b[0-9a-f]{32}\b`).ReplaceAllString(line, "CLUSTER")
	return regexp.MustCompile(`((?:index|token|true) ")\d+"`).ReplaceAllString(line, `${1}NUMBER"`)
}

// After a later release has led, this one keeps the fields that it added.
func TestLayoutAppended(t *testing.T) {
	s, r := newTestServer(t)
	ctx := t.Context()
	require.NoError(t, r.Client.HSet(ctx, "lockd:held:x", "cluster", "c1", "index", 1, "more", "fields").Err())
	_, _, err := s.publish(ctx, "c1", "n1", []notice{{name: "x", index: 2}})
	require.NoError(t, err)
	assert.Equal(t, []any{"2", "fields"}, r.Client.HMGet(ctx, "lockd:held:x", "index", "more").Val())
}

// A hash or a counter that does not parse stays as it is, and other names are still published.
func TestLayoutUnparsable(t *testing.T) {
	s, r := newTestServer(t)
	ctx := t.Context()
	for _, setup := range [][]any{
		{"hset", "lockd:held:x", "cluster", "c1", "index", "unknown"},
		{"hset", "lockd:held:x", "unknown", "fields"},
		{"set", "lockd:held:x", "unknown"},
		{"set", "lockd:mirror:c1:n1", "1 unknown"},
		{"hset", "lockd:mirror:c1:n1", "unknown", "fields"},
	} {
		key := setup[1].(string)
		state := func() []any { return []any{r.Client.Dump(ctx, key).Val(), r.Client.PTTL(ctx, key).Val()} }
		require.NoError(t, r.Client.FlushAll(ctx).Err())
		require.NoError(t, r.Client.Do(ctx, setup...).Err())
		before := state()
		_, _, err := s.publish(ctx, "c1", "n1", []notice{{name: "x", index: 2}, {name: "y", index: 2}})
		assert.NoError(t, err, "%q", setup)
		assert.Equal(t, before, state(), "%q", setup)
		assert.Equal(t, "2", r.Client.HGet(ctx, "lockd:held:y", "index").Val(), "%q", setup)
	}
}
