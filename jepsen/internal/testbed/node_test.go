//go:build linux

package testbed

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
)

// A node takes a while to reject an unusable disk. Until then it runs without logging.
func TestAwaitOpened(t *testing.T) {
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(t, err)
	defer log.Close()
	n := newNode(&launcher.Node{ID: "n1"}, log)
	defer n.kill()
	for _, process := range []struct {
		script string
		runs   bool
	}{
		{"sleep 0.3; echo 'time=1 level=INFO msg=started node=n1' >&2; exec sleep 60", true},
		{"sleep 0.3; exit 1", false}, // the previous process started, but this one does not
	} {
		n.kill()
		n.Program, n.Args = "sh", []string{"-c", process.script}
		require.NoError(t, n.start())
		n.awaitOpened(time.Minute)
		if n.Running() != process.runs || n.opened() != process.runs {
			t.Errorf("%s: runs %t, has started %t", process.script, n.Running(), n.opened())
		}
	}
	timeline := Timeline{}
	text, err := os.Open(log.Name())
	require.NoError(t, err)
	defer text.Close()
	if err := timeline.read("n1", text); err != nil || len(timeline.Processes) != 2 ||
		timeline.Processes[0].End.IsZero() || timeline.Processes[1].End.IsZero() {
		t.Errorf("got %+v %v; want two processes that have ended", timeline, err)
	}
}

// A node's ready line has no timestamp, so the rig adds a mark with one.
func TestReadyIsMarked(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	n := newNode(&launcher.Node{ID: "n1", Program: "echo", Args: []string{"ready node=n1 listen=1"}}, log)
	require.NoError(t, n.start())
	<-n.Latest().Exited()
	timeline := Timeline{}
	text, err := os.Open(log.Name())
	require.NoError(t, err)
	defer text.Close()
	if err := timeline.read("n1", text); err != nil || len(timeline.Processes) != 1 ||
		timeline.Processes[0].Ready.IsZero() {
		t.Errorf("got %+v %v; want one process that became ready", timeline, err)
	}
}
