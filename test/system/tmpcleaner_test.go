//go:build root

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// clean runs systemd-tmpfiles on a directory as if all of its contents were old.
func clean(t *testing.T, dir string) {
	t.Helper()
	rule := filepath.Join(t.TempDir(), "rule.conf")
	require.NoError(t, os.WriteFile(rule, []byte("d "+dir+" - - - 0\n"), 0o600))
	kit.Run(t, "systemd-tmpfiles", "--clean", rule)
}

// systemd-tmpfiles cleans the lock directory's parent. It removes nothing that a holder uses, and
// everything that is unused. On a noatime mount it might remove only the log, in which case the
// next process starts over.
func TestLocalLocksSurviveTmpfiles(t *testing.T) {
	disk := volume.Ext4(t, 64<<20).Dir
	kit.Run(t, "mount", "-o", "remount,noatime", disk)
	dir := filepath.Join(disk, "tmp", "locks")
	run := func(args ...string) *process {
		return start(t, exec.Command(binary, append([]string{"run", "--backend", "local://" + dir}, args...)...))
	}
	holder := run("x", "--", "sh", "-c", "echo holds; exec sleep 1000")
	kit.WaitFor(t, "it holds", func() bool { return holder.Stdout.String() != "" || !holder.Running() })
	clean(t, filepath.Dir(dir))
	p := run("--wait", "0", "x", "--", "true")
	if code := p.wait(t); code != 75 || !holder.Running() {
		t.Errorf("code %d while the lock is held: %s\nthe holder: %s", code, p.Stderr.String(), holder.Stderr.String())
	}
	holder.Kill()
	logs, err := filepath.Glob(filepath.Join(dir, "log.*"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("got %v, %v; want one log", logs, err)
	}
	require.NoError(t, os.Remove(logs[0]))
	run("x", "--", "true").assertExit(t, 0)
	clean(t, filepath.Dir(dir))
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the unused directory still exists: %v", err)
	}
}

// A service with PrivateTmp has its own /tmp. run warns that other processes cannot see its locks.
func TestLocalLocksInAPrivateTmp(t *testing.T) {
	top := t.TempDir()
	own, tmp := filepath.Join(top, "systemd-private-1-a.service-2", "tmp"), filepath.Join(top, "tmp")
	kit.Run(t, "mkdir", "-p", own, tmp)
	run := func(before ...string) string {
		args := append(before, binary, "run", "--backend", "local://"+tmp+"/locks", "x", "--", "true")
		p := start(t, exec.Command(args[0], args[1:]...))
		p.assertExit(t, 0)
		return p.Stderr.String()
	}
	if log := run("unshare", "-m", "sh", "-c", `mount --bind "$0" "$1"; shift; exec "$@"`, own,
		tmp); !strings.Contains(log, "warning: "+tmp+"/locks: only this systemd service") {
		t.Errorf("in the service: %q", log)
	}
	if log := run(); strings.Contains(log, "systemd") {
		t.Errorf("outside: %q", log)
	}
}
