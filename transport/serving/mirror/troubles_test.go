//go:build external

package mirror

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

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
	w := newWorld(t)
	holders := func(name string) string { return w.redis.Client.HGet(w.ctx, publishedMark+name, "holders").Val() }
	reports := func(want ...string) {
		kit.WaitFor(t, "the report is up to date", func() bool {
			var names []string
			for _, trouble := range w.mirror.Troubles() {
				names = append(names, trouble.Name)
			}
			return slices.Equal(names, want)
		})
	}
	shown := w.acquire("shown/released")
	kit.WaitFor(t, "it is published", func() bool { return holders("shown/released") == "1" })
	do(t, w.redis, "ACL SETUSER default resetkeys ~lockd:mirror:* ~*good ~*probe* ~*check*")
	w.release(shown)
	w.acquire("shown/held")
	reports("shown/held", "shown/released")
	w.acquire("shown/good")
	kit.WaitFor(t, "another name is published", func() bool { return holders("shown/good") == "1" })

	do(t, w.redis, "ACL SETUSER default allkeys")
	reports()
	require.Equal(t, "1", holders("shown/held"))
	require.Equal(t, "0", holders("shown/released"))
}
