//go:build linux && root

package local_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// mounted returns a directory with a filesystem of its own.
func mounted(t *testing.T, arguments ...string) string {
	dir := t.TempDir()
	kit.Run(t, append(append([]string{"mount"}, arguments...), dir)...)
	t.Cleanup(func() { assert.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// ramfs and ext3, which the kernel reports as ext4, cannot preallocate.
func TestSuitableFilesystems(t *testing.T) {
	image := func(t *testing.T, kind string) string {
		path := filepath.Join(t.TempDir(), "image")
		kit.Run(t, "mkfs.ext4", "-q", "-t", kind, path, "64M")
		return mounted(t, "-o", "loop", path)
	}
	for name, mount := range map[string]func(*testing.T) string{
		"tmpfs": func(t *testing.T) string { return volume.Tmpfs(t, 64<<20) },
		"ramfs": func(t *testing.T) string { return mounted(t, "-t", "ramfs", "none") },
		"ext4":  func(t *testing.T) string { return image(t, "ext4") },
		"ext3":  func(t *testing.T) string { return image(t, "ext3") },
		"overlayfs": func(t *testing.T) string {
			top := volume.Tmpfs(t, 64<<20)
			require.NoError(t, errors.Join(os.Mkdir(top+"/upper", 0o700), os.Mkdir(top+"/work", 0o700)))
			layers := "lowerdir=" + t.TempDir() + ",upperdir=" + top + "/upper,workdir=" + top + "/work"
			return mounted(t, "-t", "overlay", "-o", layers, "none")
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(mount(t), "locks")
			wantShared(t, dir, []string{"env"})
			var control syscall.Stat_t
			require.NoError(t, syscall.Stat(filepath.Join(dir, "control"), &control))
			if name != "ramfs" { // it counts no blocks, and is never full
				require.GreaterOrEqual(t, control.Blocks*512, control.Size, "a mapped file has holes")
			}
		})
	}
}

// systemd's ProcSubset=pid hides /proc/sys.
func TestHiddenBootID(t *testing.T) {
	unit := []string{"unshare", "--mount", "sh", "-c", `mount -t proc -o subset=pid proc /proc && exec "$0"`}
	top := volume.Tmpfs(t, 64<<20)
	wantShared(t, filepath.Join(top, "from-host"), unit)
	wantTry(t, filepath.Join(top, "from-unit"), unit, "free")
	wantShared(t, filepath.Join(top, "from-unit"), unit)
	wantTry(t, filepath.Join(volume.Ext4(t, 64<<20).Dir, "locks"), unit, "ProcSubset=pid")
}

// Users with no other group in common share a directory. SystemCallFilter=~@privileged kills a
// process that calls chown, which only a directory without the setgid bit needs.
func TestUsersOfADirectory(t *testing.T) {
	const anna, ben, group = 61001, 61002, 61003
	top := volume.Tmpfs(t, 256<<20)
	require.NoError(t, errors.Join(os.Chmod(filepath.Dir(top), 0o755), os.Chmod(top, 0o755)))
	program := filepath.Join(top, "program")
	kit.Run(t, "install", os.Args[0], program)
	for name, c := range map[string]struct {
		owner  int
		mode   fs.FileMode
		users  []int
		chowns bool
	}{
		"own":            {anna, 0o700, []int{anna}, false},
		"shared":         {0, 0o770 | fs.ModeSetgid, []int{anna, ben, 0}, false},
		"shared-by-root": {0, 0o770 | fs.ModeSetgid, []int{0, ben}, false},
		"no-setgid":      {0, 0o770, []int{anna, ben}, true},
		"used-by-root":   {anna, 0o700, []int{0, anna}, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(top, name)
			require.NoError(t, errors.Join(os.Mkdir(dir, 0o700), os.Chown(dir, c.owner, group), os.Chmod(dir, c.mode)))
			try := func(user int, want string) {
				id := strconv.Itoa(user)
				command := []string{"setpriv", "--reuid", id, "--regid", id, "--groups", strconv.Itoa(group), program}
				if !c.chowns {
					command = append([]string{"strace", "-f", "-o", os.DevNull, "-e", "inject=/chown:signal=KILL"}, command...)
				}
				run := exec.Command(command[0], command[1:]...)
				run.Env = append(os.Environ(), roleVar+"=try "+dir)
				out, err := run.CombinedOutput()
				require.NoError(t, err, "user %d: %s", user, out)
				require.Contains(t, string(out), want)
			}
			for _, user := range c.users {
				try(user, "free")
			}
			client, err := lockapi.New(open(t, dir), lockapi.Options{TTL: time.Hour})
			require.NoError(t, err)
			defer client.Close(t.Context())
			_, err = client.Mutex("x").TryAcquire(t.Context())
			require.NoError(t, err)
			for _, user := range c.users {
				try(user, "held")
			}
		})
	}
}
