package child

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Check enforces approximately the system's limits.
func TestCheck(t *testing.T) {
	path, err := exec.LookPath("true")
	require.NoError(t, err)
	started := func(args []string) error {
		c := exec.Command(path)
		c.Args, c.Env = args, []string{"A=b"}
		return c.Run()
	}
	filled := func(size int) (args []string) {
		for ; size > 0; size -= 100 << 10 {
			args = append(args, strings.Repeat("x", min(size, 100<<10)))
		}
		return args
	}
	low, high := 0, 8<<20 // low fits, high does not
	for high-low > 1 {
		if at := (low + high) / 2; Check(path, filled(at), []string{"A=b"}) == nil {
			low = at
		} else {
			high = at
		}
	}
	if err := started(filled(low)); err != nil {
		t.Errorf("%d bytes: %v", low, err)
	}
	if err := started(filled(high + 3*interpreterRoom)); !errors.Is(err, unix.E2BIG) {
		t.Errorf("%d bytes: %v", high+3*interpreterRoom, err)
	}
	// Each argument also costs a terminator and a pointer.
	many := slices.Repeat([]string{"x"}, low/(2+pointerSize)+interpreterRoom)
	if Check(path, many, nil) == nil || !errors.Is(started(many), unix.E2BIG) {
		t.Errorf("%d arguments: %v", len(many), Check(path, many, nil))
	}
	for size, fits := range map[int]bool{128<<10 - 1: true, 128 << 10: false} {
		args := []string{"true", strings.Repeat("x", size)}
		if err := Check(path, args, nil); (err == nil) != fits || !fits && !errors.Is(err, unix.E2BIG) {
			t.Errorf("a word of %d bytes: %v", size, err)
		}
		if err := started(args); (err == nil) != fits {
			t.Errorf("a word of %d bytes is started: %v", size, err)
		}
	}
}

func TestPrivileged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "program")
	var fs unix.Statfs_t
	require.NoError(t, errors.Join(os.WriteFile(path, nil, 0o700), unix.Statfs(path, &fs)))
	status := contents(t, "/proc/thread-self/status")
	honored := fs.Flags&unix.ST_NOSUID == 0 && !strings.Contains(status, "NoNewPrivs:\t1")
	owner, group, other := cmp.Or(os.Geteuid(), 1000), os.Getegid(), -2 // root gets no warning
	require.NoError(t, os.Chown(path, owner, group))
	want := func(mode uint32, uid, gid int, how string) {
		t.Helper()
		if !honored {
			how = ""
		}
		if err := unix.Chmod(path, mode); err != nil || privileged(path, uid, gid) != how {
			t.Errorf("mode %o for %d:%d: %q, want %q (%v)", mode, uid, gid, privileged(path, uid, gid), how, err)
		}
	}
	want(0o755, other, other, "")
	want(0o4755, other, group, "set-uid")
	want(0o4755, owner, other, "")
	want(0o4755, 0, 0, "")
	want(0o2755, owner, other, "set-gid")
	want(0o2755, other, group, "")
	want(0o2745, other, other, "") // means mandatory locking
	capabilities := make([]byte, 20)
	capabilities[3], capabilities[4] = 2, 1 // revision 2, CAP_CHOWN
	if unix.Setxattr(path, "security.capability", capabilities, 0) == nil {
		want(0o755, other, other, "privileged by file capabilities")
	}
	if unix.Statfs("/proc", &fs) == nil && fs.Flags&unix.ST_NOSUID != 0 && !ignoresPrivileges("/proc") {
		t.Error("a nosuid mount is not recognized")
	}
	runtime.LockOSThread() // never unlocked, so that no_new_privs ends with this test's thread
	require.NoError(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	want(0o4755, other, other, "")
}
