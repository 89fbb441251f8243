//go:build linux || darwin

package local

import (
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/lockapi"
)

// rebooted returns a directory that was last used before a reboot.
func rebooted(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	b := mustOpen(t, dir)
	take(t, b, "x", 1)
	b.control.boot[0]++
	require.NoError(t, b.Close())
	return dir
}

// wantWarning checks that processes get the warning until one of them has opened a session.
func wantWarning(t *testing.T, dir, want string) {
	t.Helper()
	for _, opensSession := range []bool{false, true} {
		b := mustOpen(t, dir)
		if got := b.Capabilities().Caveat; !strings.Contains(got, want) {
			t.Errorf("got the caveat %q; want %q", got, want)
		}
		if opensSession {
			newSession(t, b, 1)
		}
		require.NoError(t, b.Close())
	}
	wantNoWarning(t, dir)
}

func wantNoWarning(t *testing.T, dir string) {
	t.Helper()
	b := mustOpen(t, dir)
	if got := b.Capabilities().Caveat; strings.Contains(got, "was reset") {
		t.Errorf("got the caveat %q; want none about a reset", got)
	}
	require.NoError(t, b.Close())
}

//fault:silent-reset
func TestResetIsReported(t *testing.T) {
	wantWarning(t, rebooted(t), "the host has rebooted")
	for _, part := range parts {
		dir := t.TempDir()
		wantNoWarning(t, dir)
		removePart(t, dir, part)
		wantWarning(t, dir, "one of its files was missing")
	}
}

// The first process dies between creating the log and finishing the control file.
func TestInterruptedCreationIsNoLoss(t *testing.T) {
	dir := t.TempDir()
	b := mustOpen(t, dir)
	b.control.magic = [8]byte{}
	b.control.unreported.Store(uint32(lossNone))
	require.NoError(t, b.Close())
	wantNoWarning(t, dir)
}

// A process that finds the log deleted gives up the control file, which must not hide the loss.
func TestResetIsReportedAfterUsersStopped(t *testing.T) {
	dir := t.TempDir()
	b := openUnwatched(t, dir)
	b.replica.closeLog()
	removePart(t, dir, "log.*")
	require.False(t, b.follow(), "the process must stop")
	require.NoError(t, b.Close())
	wantWarning(t, dir, "one of its files was missing")
}

func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	all := make(map[string]string)
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		require.NoError(t, err)
		all[e.Name()] = string(data)
	}
	return all
}

// withFullDisk runs an action without room for a log. A limit on the size of files stands for that.
func withFullDisk(t *testing.T, action func()) {
	t.Helper()
	signal.Ignore(unix.SIGXFSZ)
	defer signal.Reset(unix.SIGXFSZ)
	var limit unix.Rlimit
	require.NoError(t, unix.Getrlimit(unix.RLIMIT_FSIZE, &limit))
	require.NoError(t, unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: logSize / 2, Max: limit.Max}))
	defer func() { require.NoError(t, unix.Setrlimit(unix.RLIMIT_FSIZE, &limit)) }()
	action()
}

func TestFailedResetChangesNothing(t *testing.T) {
	dir := rebooted(t)
	before := contents(t, dir)
	var err error
	withFullDisk(t, func() { _, err = Open(t.Context(), dir) })
	if !errors.Is(err, lockapi.ErrUnavailable) || !errors.Is(err, unix.EFBIG) {
		t.Errorf("got %v; want no room for the log", err)
	}
	require.Equal(t, before, contents(t, dir), "the directory has changed")
	wantWarning(t, dir, "the host has rebooted")
}
