//go:build linux || darwin

package local

import (
	"errors"
	"os"
	"testing"

	"github.com/lockd-io/lockd/fsm"
)

// Another program truncates the log while it is mapped, or while a process that has read further is
// idle. That causes an error, not a crash.
func TestTruncatedWhileItIsRead(t *testing.T) {
	b := mustOpen(t, t.TempDir())
	reader := func() *replica {
		r := &replica{dir: b.replica.dir, control: b.control, applied: func(writer, []fsm.Outcome) {}, restored: func() {}}
		if err := r.catchUp(); err != nil {
			t.Fatal(err)
		}
		return r
	}
	behind := reader()
	defer behind.closeLog()
	for flushed := b.control.flushed.Load(); b.control.flushed.Load() == flushed; {
		if _, err := b.Do(t.Context(), fsm.Command{Op: fsm.OpRead}); err != nil {
			t.Fatal(err)
		}
	}
	idle := reader()
	idle.closeLog()
	if err := os.Truncate(logPath(behind.dir, behind.log.start), int64(os.Getpagesize())); err != nil {
		t.Fatal(err)
	}
	if err := behind.catchUp(); !errors.Is(err, errDamaged) {
		t.Errorf("a mapped log: %v", err)
	}
	if err := idle.catchUp(); !errors.Is(err, errDamaged) {
		t.Errorf("an idle process: %v", err)
	}
	idle.closeLog()
}
