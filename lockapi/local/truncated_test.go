//go:build linux || darwin

package local

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// Another program truncates the log while it is mapped, or while a process that has read further is
// idle. That causes an error, not a crash.
func TestTruncatedWhileItIsRead(t *testing.T) {
	b := mustOpen(t, t.TempDir())
	reader := func() *replica {
		r := &replica{dir: b.replica.dir, control: b.control, applied: func(writer, []api.Outcome) {}, restored: func() {}}
		require.NoError(t, r.catchUp())
		return r
	}
	behind := reader()
	defer behind.closeLog()
	for flushed := b.control.flushed.Load(); b.control.flushed.Load() == flushed; {
		if _, err := b.Do(t.Context(), api.Command{Op: api.OpRead}); err != nil {
			t.Fatal(err)
		}
	}
	idle := reader()
	idle.closeLog()
	require.NoError(t, os.Truncate(logPath(behind.dir, behind.log.start), int64(os.Getpagesize())))
	assert.ErrorIs(t, behind.catchUp(), errDamaged, "a mapped log")
	assert.ErrorIs(t, idle.catchUp(), errDamaged, "an idle process")
	idle.closeLog()
}
