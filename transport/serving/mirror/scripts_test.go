//go:build external

package mirror

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

func newTestServer(t *testing.T) (*server, *redistest.Server) {
	t.Helper()
	r := redistest.Start(t, false)
	return openServer(t, r.URL()), r
}

// A key may be replaced or deleted only if it belongs to an ended turn of this cluster.
func TestKeys(t *testing.T) {
	s, r := newTestServer(t)
	ctx := context.Background()
	for _, c := range []struct {
		before  string
		answer  int64
		dropped bool
	}{
		{"", keyTaken, false},
		{"lockd:c1:6", keyPassed, true},
		{"lockd:c1:7", keyKept, true},
		{"lockd:c1:10", keyInUse, false}, // a later turn, from a more up-to-date mirror
		{"lockd:c1:6:x", keyInUse, false},
		{"lockd:c1:0x6", keyInUse, false},
		{"lockd:c1:-6", keyInUse, false},
		{"lockd:c1:6 appended", keyPassed, true},
		{"lockd:c1:0:mirror:99", keyTaken, true}, // a handoff
		{"lockd:c2:0:mirror:99", keyInUse, false},
		{"lockd:c2:6", keyInUse, false},
		{"6", keyInUse, false},
		{"theirs", keyInUse, false},
	} {
		prepare := func() {
			r.Client.Del(ctx, "k")
			if c.before != "" {
				r.Client.Set(ctx, "k", c.before, time.Hour)
			}
		}
		prepare()
		answers, err := s.take(ctx, "lockd:c1:", time.Minute, []key{{"k", 7}})
		if err != nil || answers[0] != (result{value: c.answer}) {
			t.Errorf("%q: taken for turn 7: %v, %v", c.before, answers, err)
		}
		value, life := r.Client.Get(ctx, "k").Val(), r.Client.PTTL(ctx, "k").Val()
		if ours := value == "lockd:c1:7" && (life <= time.Minute) == (c.answer != keyKept); ours != (c.answer != keyInUse) ||
			!ours && value != c.before {
			t.Errorf("%q is %q after an attempt for turn 7, and lives for %v", c.before, value, life)
		}
		prepare()
		dropped, err := s.drop(ctx, "lockd:c1:", []key{{"k", 7}})
		if err != nil || dropped[0].value == 1 != c.dropped ||
			r.Client.Exists(ctx, "k").Val() == 1 != (c.before != "" && !c.dropped) {
			t.Errorf("%q: dropped up to turn 7: %v, %v", c.before, dropped, err)
		}
	}
}

// Redis still extends keys when it is out of memory, so held locks survive that.
func TestKeptWhileRedisIsFull(t *testing.T) {
	s, r := newTestServer(t)
	ctx := context.Background()
	take := func(life time.Duration) ([]result, error) { return s.take(ctx, "lockd:c1:", life, []key{{"k", 7}}) }
	_, err := take(time.Minute)
	require.NoError(t, err)
	require.NoError(t, r.Client.ConfigSet(ctx, "maxmemory", "1").Err())
	answers, err := take(time.Hour)
	if life := r.Client.PTTL(ctx, "k").Val(); err != nil || answers[0].value != keyKept ||
		life <= time.Minute {
		t.Errorf("%v, %v, and the key lives for %v", answers, err, life)
	}
}

// The notice of a later entry wins, regardless of arrival order.
func TestPublishedInOrder(t *testing.T) {
	s, r := newTestServer(t)
	ctx := context.Background()
	for _, n := range []notice{
		{name: "x", index: 5, holders: 1, label: "five", token: 55},
		{name: "x", index: 9, holders: 0},
		{name: "x", index: 7, holders: 1, label: "seven", token: 77},
	} {
		if _, _, err := s.publish(ctx, "c1", "n1", []notice{n}); err != nil {
			t.Fatal(err)
		}
	}
	got := r.Client.HGetAll(ctx, "lockd:held:x").Val()
	if got["index"] != "9" || got["holders"] != "0" || got["label"] != "" || got["token"] != "55" {
		t.Errorf("published: %v", got)
	}
	written, _, err := s.publish(ctx, "c2", "n1", []notice{{name: "x", index: 1}})
	require.NoError(t, err)
	require.Equal(t, []result{{value: 1}}, written, "a new cluster's log starts over")
}

// Redis shows a name's holder and token, and when the name is free.
func TestPublished(t *testing.T) {
	w := newWorld(t)
	grant := w.acquire("shown/x")
	read := func() map[string]string { return w.redis.Client.HGetAll(w.ctx, "lockd:held:shown/x").Val() }
	kit.WaitFor(t, "it is published", func() bool {
		is := read()
		return is["holders"] == "1" && is["token"] == grant.Token.String() && is["label"] != ""
	})
	require.Empty(t, read()["owner"], "the application has set no owner")
	w.release(grant)
	kit.WaitFor(t, "its release is published", func() bool {
		is := read()
		return is["holders"] == "0" && is["token"] == grant.Token.String() && is["label"] == ""
	})
}

// The documented script rejects an earlier holder's write, whether the later holder has written or
// has only been published.
func TestDocumentedScript(t *testing.T) {
	script := markdown.Read(t, "../../../docs/operate/redis-mirror.md").Sample("lua")
	s, r := newTestServer(t)
	ctx := context.Background()
	write := func(token, value string) bool {
		err := r.Client.Eval(ctx, script, []string{"data", "lockd:held:x"}, token, value).Err()
		if err != nil && !strings.Contains(err.Error(), "STALE") {
			t.Fatal(err)
		}
		return err == nil
	}
	if !write("281474976710657", "a") || !write("281474976710657", "b") || !write("281474976710659", "c") ||
		write("281474976710658", "d") {
		t.Error("the token of the last writer does not decide")
	}
	_, _, err := s.publish(ctx, "c1", "n1", []notice{{name: "x", index: 1, holders: 1, token: 281474976710661}})
	require.NoError(t, err)
	if write("281474976710660", "e") || !write("281474976710661", "f") || !write("1125899906842624000", "g") {
		t.Error("the published token does not decide")
	}
	if value := r.Client.HGet(ctx, "data", "value").Val(); value != "g" {
		t.Errorf("the value is %q", value)
	}
}
