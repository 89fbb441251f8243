//go:build external

package mirror

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

func newTestServer(t *testing.T) (*server, *redistest.Server) {
	t.Helper()
	r := redistest.Start(t, false)
	return openServer(t, r.URL()), r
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

// After a worker has failed, the latest holder is the older hold that it had resumed.
func TestPublishedTokenDoesNotFall(t *testing.T) {
	s, r := newTestServer(t)
	for i, step := range []struct {
		cluster, mode string
		token, want   api.Token
	}{
		{"c1", "exclusive", 99, 99},
		{"c1", "exclusive", 100, 100},
		{"c1", "exclusive", 99, 100},
		{"c1", "exclusive", 1<<60 + 1, 1<<60 + 1},
		{"c1", "exclusive", 1 << 60, 1<<60 + 1},
		{"c2", "exclusive", 7, 7},
		{"c2", "shared", 9, 9},
		{"c2", "shared", 8, 8},
	} {
		n := notice{name: "x", index: api.Index(i + 1), holders: 1, mode: step.mode, token: step.token}
		_, _, err := s.publish(t.Context(), step.cluster, "n1", []notice{n})
		require.NoError(t, err)
		require.Equal(t, step.want.String(), r.Client.HGet(t.Context(), "lockd:held:x", "token").Val(), "step %d", i)
	}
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
