//go:build linux

package lockdrun

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// The table's events.
const (
	stop      = "stop"
	reload    = "reload"
	ctrlC     = "Ctrl-C"
	hangup    = "dropped SSH session"
	maxRun    = "--max-run"
	onWanted  = "--on-wanted USR1"
	lostLease = "lost lease"
)

// The table's times allowed.
const (
	noLimit     = "no limit"
	grace       = "grace"
	stopTimeout = "TimeoutStopSec"
	restOfLease = "rest of the lease"
)

type row struct{ event, command, scriptGets, toolGets, allowed, code, record string }

func readTable(t *testing.T) (rows []row) {
	for _, cells := range markdown.Read(t, "testdata/endings.md").Rows("event") {
		for i := range cells {
			cells[i] = strings.Trim(cells[i], "`")
		}
		rows = append(rows, row{cells[0], cells[1], cells[2], cells[3], cells[4], cells[5], cells[6]})
	}
	return rows
}

func TestTableIsComplete(t *testing.T) {
	var want, got []string
	for _, event := range []string{stop, reload, ctrlC, hangup, maxRun, onWanted, lostLease} {
		want = append(want, event+" plain", event+" script", event+" unit")
	}
	for _, r := range readTable(t) {
		got = append(got, r.event+" "+r.command)
		assert.Contains(t, []string{noLimit, grace, stopTimeout, restOfLease}, r.allowed)
	}
	assert.Equal(t, want, got)
}

// checkRows checks the rows of some commands. begin starts a scene's run, and causes its event.
func checkRows(t *testing.T, begin func(*scene), commands ...string) {
	kit.Large(t)
	cluster := servers.StartLockd(t, 1)
	var all sync.WaitGroup // they mostly wait, so t.Parallel would allow too few
	defer all.Wait()
	for _, r := range readTable(t) {
		if !slices.Contains(commands, r.command) {
			continue
		}
		name := r.event + "/" + r.command
		all.Go(func() {
			t.Run(name+"/in time", func(t *testing.T) {
				checkInTime(newScene(t, cluster, r), begin)
			})
		})
		if r.allowed != noLimit {
			all.Go(func() {
				t.Run(name+"/too slow", func(t *testing.T) {
					checkTooSlow(newScene(t, cluster, r), begin)
				})
			})
		}
	}
}

// checkInTime lets the tool finish. A short grace shows where the grace does not apply.
func checkInTime(s *scene, begin func(*scene)) {
	t := s.t
	if s.allowed == noLimit || s.allowed == stopTimeout {
		s.grace = time.Millisecond
	}
	begin(s)
	kit.WaitFor(t, "the tool gets "+s.toolGets, func() bool { return len(s.read("tool")) >= len(s.toolGets) })
	if s.allowed != restOfLease {
		time.Sleep(ttl/4 + time.Second) // more than a lost lease would allow
		assert.True(t, s.isHeld(), "the lock is held during the shutdown")
	}
	require.NoError(t, os.WriteFile(s.path("finish"), nil, 0o600))
	assert.Equal(t, s.code, s.awaitCode())
	assert.FileExists(t, s.path("finished"), "the tool was killed")
	assert.Equal(t, s.scriptGets, s.read("script"))
	assert.Equal(t, s.toolGets, s.read("tool"))
	assert.Equal(t, s.record, s.awaitRecord())
	assert.False(t, s.isHeld(), "the lock is still held")
}

// checkTooSlow never lets the tool finish. Only the time that the row names is short.
func checkTooSlow(s *scene, begin func(*scene)) {
	code, record := s.code, s.record
	switch s.allowed {
	case stopTimeout:
		s.stopTimeout = time.Second
		code, record = "KILL", "lost"
	case grace:
		s.grace = time.Millisecond
		if s.event != maxRun {
			code, record = "137", "signaled"
		}
		if s.event == ctrlC {
			code = s.code
		}
	}
	begin(s)
	assert.Equal(s.t, code, s.awaitCode())
	assert.Equal(s.t, record, s.awaitRecord())
}
