//go:build unix

// Package systemd runs the units of packaging/systemd under a real systemd. It needs Linux, root
// and a mounted cgroup2, so its callers have the build tag root.
//
//	manager := systemd.Start(t, "LOCKD_ENDPOINTS="+address)
//	unit := manager.Install(t, systemd.Job, "deploy", lockd, "run", "prod", "--", script)
//	unit.Do(t, "start", "--no-block")
//	unit.AwaitOutput(t, "applying")
//	unit.Do(t, "stop")
//	result := unit.Show(t, "Result")
//
// The manager is a user instance in its own mount, PID and cgroup namespaces. Units share the
// test's network and files, except /run, but their process IDs mean nothing to the test.
package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// boot moves into the cgroup $0 and starts systemd. The shell remains as process 1, because systemd
// would otherwise act as the system's manager.
const boot = `echo $$ >"$0/cgroup.procs" &&
exec unshare --mount --cgroup --pid --fork --kill-child --mount-proc sh -ec '
	mount -t tmpfs none /run
	mkdir -p /run/systemd/system
	mount -t cgroup2 none /sys/fs/cgroup
	echo isolated
	ulimit -c 0
	/lib/systemd/systemd --user --log-target=console
	exit'`

// A Manager is a running systemd that has none of the host's units.
type Manager struct {
	dir  string // has the units and their output
	init string // the ID of the namespaces' first process, as the test sees it
}

// Start starts a manager whose units inherit the given variables, each NAME=VALUE. It is killed
// with all of its processes when the test ends.
func Start(t *testing.T, environment ...string) *Manager {
	t.Helper()
	m := &Manager{dir: t.TempDir()}
	for _, target := range []string{"default", "basic", "shutdown"} {
		m.write(t, target+".target", "[Unit]\n")
	}
	cmd := exec.Command("sh", "-c", boot, newCgroup(t))
	cmd.Env = append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "XDG_RUNTIME_DIR=/run", "SYSTEMD_UNIT_PATH=" + m.dir,
	}, environment...)
	process := servers.LaunchCmd(t, cmd)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("systemd:\n%s", process.Output())
		}
	})
	// Until then, systemctl might reach the host's own manager through the host's /run.
	process.AwaitText(t, "isolated")
	child, err := exec.Command("pgrep", "--parent", fmt.Sprint(cmd.Process.Pid)).Output()
	require.NoError(t, err)
	m.init = strings.TrimSpace(string(child))
	process.Await(t, "systemd responds", func() bool { return m.Command("systemctl", "--user", "show").Run() == nil })
	return m
}

// newCgroup returns the directory of a cgroup that is removed when the test ends.
func newCgroup(t *testing.T) string {
	t.Helper()
	mount, err := exec.Command("findmnt", "--first-only", "--noheadings", "--types=cgroup2", "--output=TARGET").Output()
	require.NoError(t, err, "systemd needs a mounted cgroup2")
	group, err := os.MkdirTemp(strings.TrimSpace(string(mount)), "lockd-test-")
	require.NoError(t, err, "systemd needs root")
	t.Cleanup(func() {
		kit.WaitFor(t, "the cgroup is empty", func() bool {
			return exec.Command("find", group, "-type", "d", "-delete").Run() == nil
		})
	})
	return group
}

// Command returns a command that runs in the manager's namespaces.
func (m *Manager) Command(command ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--target", m.init, "--mount", "--pid", "--cgroup"}, command...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "XDG_RUNTIME_DIR=/run", "SYSTEMD_UNIT_PATH=" + m.dir}
	return cmd
}

// Systemctl runs systemctl and returns its output. It stops the test if systemctl fails.
func (m *Manager) Systemctl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := m.Command(append([]string{"systemctl", "--user"}, args...)...).CombinedOutput()
	require.NoError(t, err, "systemctl %v: %s", args, out)
	return strings.TrimSpace(string(out))
}

func (m *Manager) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(m.dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}
