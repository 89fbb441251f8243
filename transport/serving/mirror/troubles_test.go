//go:build external

package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A name's step fails in the middle of a call. The holder after it keeps its key.
func TestKeysFailSeparately(t *testing.T) {
	for _, c := range []struct{ fault, name, problem string }{
		{"ACL SETUSER default resetkeys ~lockd:* ~held", "k", "NOPERM"},
		{"ACL SETUSER default resetkeys ~lockd:* ~held %R~k", "k", "NOPERM"},
		{"ACL SETUSER default resetkeys ~k ~held", "k", "NOPERM"}, // its queue
		{"CONFIG SET maxmemory 1", "k", "OOM"},
		{"LPUSH lockd:queue:k x", "k", "WRONGTYPE"},
		{"PING", "lockd:queue:held", "rename the lock"},
	} {
		t.Run(c.fault, func(t *testing.T) {
			s, r := newTestServer(t)
			do(t, r, "SET held lockd:c1:5 PX 600000")
			do(t, r, c.fault)
			results, err := s.take(t.Context(), "lockd:c1:", time.Hour, []key{{c.name, 7}}, key{"held", 5})
			require.NoError(t, err)
			assert.ErrorContains(t, results[0].err, c.problem)
			assert.Equal(t, result{value: keyKept}, results[1])
			assert.Greater(t, r.Client.PTTL(t.Context(), "held").Val(), 10*time.Minute)
			assert.NoError(t, s.contact.problem())
		})
	}
}

func TestHashesFailSeparately(t *testing.T) {
	for fault, problem := range map[string]string{
		"ACL SETUSER default resetkeys ~lockd:mirror:* ~lockd:held:y": "NOPERM",
		"SET lockd:held:x unknown":                                    "WRONGTYPE",
		"HSET lockd:held:x unknown fields":                            "parse",
	} {
		t.Run(fault, func(t *testing.T) {
			s, r := newTestServer(t)
			do(t, r, fault)
			results, count, err := s.publish(t.Context(), "c1", "n1", []notice{{name: "x"}, {name: "y"}})
			require.NoError(t, err)
			assert.ErrorContains(t, results[0].err, problem)
			assert.Equal(t, result{value: 1}, results[1])
			assert.Positive(t, count)
		})
	}
}

// What no name is to blame for fails the call, so that the mirror backs off and retries every name.
func TestServerFailsAllNames(t *testing.T) {
	for _, fault := range []string{
		"ACL SETUSER default -evalsha", "ACL SETUSER default resetkeys ~lockd:held:*", "CONFIG SET maxmemory 1",
		"CONFIG SET min-replicas-to-write 1",
	} {
		s, r := newTestServer(t)
		do(t, r, fault)
		_, _, err := s.publish(t.Context(), "c1", "n1", []notice{{name: "x"}, {name: "y"}})
		assert.Error(t, err, fault)
		assert.Error(t, s.contact.problem(), fault)
	}
}

// Denied names are reported while others work. When they are allowed again, the mirror catches up.
func TestTroubleIsReportedAndRetried(t *testing.T) {
	t.Parallel()
	w := newWorldHolding(t, holdMax)
	holders := func(name string) string { return w.redis.Client.HGet(w.ctx, publishedMark+name, "holders").Val() }
	reports := func(want ...string) {
		kit.WaitFor(t, "the report is up to date", func() bool {
			var names []string
			for _, trouble := range w.mirror.Report().Troubles {
				names = append(names, trouble.Name)
			}
			return slices.Equal(names, want)
		})
	}
	released, shown := w.acquire("lock:released"), w.acquire("shown/released")
	kit.WaitFor(t, "it is published", func() bool { return holders("shown/released") == "1" })
	do(t, w.redis, "ACL SETUSER default resetkeys ~lockd:mirror:* ~*good ~*probe* ~*check*")
	w.release(released)
	w.release(shown)
	pending := w.acquireLater("lock:wanted")
	reports("lock:released", "lock:wanted", "shown/released")
	require.Equal(t, 1, w.mirror.Metrics().Names[Refused])
	w.release(w.acquire("lock:good"))
	w.acquire("shown/good")
	kit.WaitFor(t, "another name is published", func() bool { return holders("shown/good") == "1" })

	do(t, w.redis, "ACL SETUSER default allkeys")
	w.release(pending())
	reports()
	require.Empty(t, w.value("lock:released"))
	require.Equal(t, "0", holders("shown/released"))
}

func TestRefusedSubscriptionIsReported(t *testing.T) {
	w := newWorld(t)
	do(t, w.redis, "ACL SETUSER default -subscribe")
	kit.WaitFor(t, "it is reported", func() bool {
		do(t, w.redis, "CLIENT KILL TYPE pubsub")
		return strings.Contains(fmt.Sprint(w.mirror.Problem()), "cannot subscribe")
	})
}
