//go:build linux

package testbed

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

const (
	logOfA = `--- life 2026-12-01T14:00:00Z
time=2026-12-01T14:00:01.000Z level=INFO msg="snapshot restored" node=a index=4
time=2026-12-01T14:00:01.000Z level=INFO msg=started node=a
time=2026-12-01T14:00:02.000Z level=INFO msg=leading node=a term=2 index=3
--- ready 2026-12-01T14:00:02.5Z
ready node=a listen=1
time=2026-12-01T14:00:09.000Z level=INFO msg="no longer the leader" node=a term=2 uncounted=0s why="it was stopped"
time=2026-12-01T14:00:10.000Z level=INFO msg="snapshot restored" node=a index=9
time=2026-12-01T14:00:11.000Z level=INFO msg=leading node=a term=5 index=30
--- over 2026-12-01T14:00:12Z
--- life 2026-12-01T14:00:13Z
`
	logOfB = `--- life 2026-12-01T14:00:00Z
time=2026-12-01T14:00:01.000Z level=INFO msg=started node=b
--- ready 2026-12-01T14:00:03Z
ready node=b listen=2
time=2026-12-01T14:00:05.000Z level=INFO msg=leading node=b term=3 index=12
time=2026-12-01T14:00:08.000Z level=INFO msg="no longer the leader" node=b term=3 uncounted=0s why="node is not the leader"
`
)

// A term lasts until its leader steps down or exits, or the next term begins.
func TestTimeline(t *testing.T) {
	r := new(Rig)
	for _, n := range []struct{ id, text string }{{"a", logOfA}, {"b", logOfB}} {
		name := filepath.Join(t.TempDir(), n.id)
		require.NoError(t, os.WriteFile(name, []byte(n.text), 0o600))
		log, err := os.Open(name)
		require.NoError(t, err)
		defer log.Close()
		r.Nodes = append(r.Nodes, newNode(&launcher.Node{ID: n.id}, log))
	}
	timeline, err := r.Timeline()
	require.NoError(t, err)
	at := func(seconds float64) time.Time {
		return time.Date(2026, 12, 1, 14, 0, 0, int(seconds*1e9), time.UTC)
	}
	never := time.Time{}
	for i, want := range []Term{
		{"a", 2, at(2), at(5)}, // paused; it learned of its successor when it resumed
		{"b", 3, at(5), at(8)},
		{"a", 5, at(11), at(12)}, // it was killed
	} {
		if i >= len(timeline.Terms) || timeline.Terms[i] != want {
			t.Errorf("terms %v, want %v at %d", timeline.Terms, want, i)
		}
	}
	for i, want := range []Process{
		{"a", at(0), at(2.5), at(12)}, {"a", at(13), never, never}, {"b", at(0), at(3), never},
	} {
		if i >= len(timeline.Processes) || timeline.Processes[i] != want {
			t.Errorf("processes %v, want %v at %d", timeline.Processes, want, i)
		}
	}
	if len(timeline.Terms) != 3 || len(timeline.Processes) != 3 || timeline.SnapshotsInstalled != 1 {
		t.Errorf("%d terms, %d processes, %d snapshots installed",
			len(timeline.Terms), len(timeline.Processes), timeline.SnapshotsInstalled)
	}
}

// A malformed log is rejected, and so is one that reports a bug.
func TestTimelineOfBadLogs(t *testing.T) {
	for _, text := range []string{
		"--- over 2026-12-01T14:00:12Z\n",
		"--- life yesterday\n",
		"level=ERROR why=" + fsmbug.Err.Error(),
		"--- life 2026-12-01T14:00:00Z\ntime=never level=INFO msg=leading node=a term=2\n",
		"--- life 2026-12-01T14:00:00Z\ntime=2026-12-01T14:00:00Z level=INFO msg=leading node=a term=x\n",
	} {
		if err := new(Timeline).read("a", strings.NewReader(text)); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
}
