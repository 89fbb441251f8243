//go:build linux && root

package local_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

// wantTry checks the output of a process that tries to acquire x, under a command that isolates it.
func wantTry(t *testing.T, dir string, container []string, want string) {
	t.Helper()
	c := exec.Command(container[0], append(container[1:], os.Args[0])...)
	c.Env = append(os.Environ(), roleVar+"=try "+dir)
	if out, err := c.CombinedOutput(); !strings.Contains(string(out), want) {
		t.Errorf("%v: got %q, %v; want %q", container, out, err, want)
	}
}

// wantShared checks that a container respects a live holder, and a minimum hold in an idle
// directory.
func wantShared(t *testing.T, dir string, container []string) {
	t.Helper()
	client, err := lockapi.Open(t.Context(), "local://"+dir+"?ephemeral=true", lockapi.Options{})
	require.NoError(t, err)
	held, err := client.Mutex("x").WithMinHold(time.Hour).TryAcquire(t.Context())
	require.NoError(t, err)
	wantTry(t, dir, container, "held")
	assert.NoError(t, held.Release(t.Context()))
	assert.NoError(t, client.Close(t.Context()))
	wantTry(t, dir, container, "held")
}

// Docker gives each container a time namespace without an offset. A clock that is two days ahead
// must not end sessions or minimum holds.
func TestContainerWithTimeNamespace(t *testing.T) {
	for _, seconds := range []string{"0", "172800", "-5"} {
		wantShared(t, t.TempDir(), []string{"unshare", "--time", "--boottime=" + seconds, "--fork"})
	}
}

// A process that has entered a container's mounts, but not its PID namespace, has no /proc/self.
// That must not pass for a kernel without time namespaces.
func TestContainerWithoutProcSelf(t *testing.T) {
	wantTry(t, t.TempDir(), []string{
		"unshare", "--mount", "sh", "-c", `unshare --pid --fork mount -t proc proc /proc && exec "$0"`,
	}, "cannot read its clock's offset")
}

// LXC and systemd-nspawn give each container a boot ID, which must not pass for a reboot.
func TestContainerWithBootID(t *testing.T) {
	id := filepath.Join(t.TempDir(), "boot_id")
	require.NoError(t, os.WriteFile(id, []byte("another\n"), 0o600))
	container := []string{
		"unshare", "--mount", "sh", "-c", `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`, id,
	}
	for parent, check := range map[string]func(dir string){
		"/dev/shm": func(dir string) {
			wantShared(t, filepath.Join(dir, "from-host"), container)
			wantTry(t, filepath.Join(dir, "from-container"), container, "free")
			wantShared(t, filepath.Join(dir, "from-container"), container)
		},
		"/var/tmp": func(dir string) { wantTry(t, dir, container, "has its own boot ID") },
	} {
		dir, err := os.MkdirTemp(parent, "locks")
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
		check(dir)
	}
}
