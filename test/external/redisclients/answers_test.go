//go:build external

package redisclients

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// testAnswers compares what the client's caller sees against lockd and against redis-server, and
// the latter with the recording.
func testAnswers(t *testing.T, c client, s targets) {
	redis, ok := c.run(t, s.redis, "answers", c.name+"-answers")
	if !ok {
		return
	}
	if *update {
		record(t, c, func(r *recording) { r.answers = redis })
	}
	r, err := recorded(c.name)
	if err != nil {
		t.Fatalf("%v: run it once with -update", err)
	}
	if title := c.title(t); title == r.title {
		compare(t, "recorded", r.answers, "redis-server", redis)
	} else {
		t.Logf("not compared to the recording, which is of %s", r.title)
	}
	if s.lockd == nil {
		return
	}
	follower, _ := s.lockd.Roles(t)
	lockd, ok := c.run(t, addressOf(follower.Address), "answers", c.name+"-answers")
	if !ok {
		return
	}
	compare(t, "redis-server", redis, "lockd", lockd)
}

// compare reports each line that differs. Both have the same steps.
func compare(t *testing.T, nameA string, a []string, nameB string, b []string) {
	t.Helper()
	if len(a) != len(b) {
		t.Errorf("%s has %d lines, %s %d", nameA, len(a), nameB, len(b))
	}
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			t.Errorf("%s: %s\n%s: %s\nwant the same line", nameA, a[i], nameB, b[i])
		}
	}
}

// record creates or updates a client's recording.
func record(t *testing.T, c client, change func(*recording)) {
	t.Helper()
	r, err := recorded(c.name)
	if err != nil && !os.IsNotExist(err) {
		t.Fatalf("got %v; want a readable or missing file", err)
	}
	r.title = c.title(t)
	change(&r)
	text := fmt.Sprintf("# %s\n# %s\n%s\n", r.title, r.kills, strings.Join(r.answers, "\n"))
	require.NoError(t, os.WriteFile(recordingOf(c.name), []byte(text), 0o644))
}
