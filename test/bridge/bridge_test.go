//go:build linux

// Package bridge_test runs real Python and JavaScript programs on the backends that are no cluster.
// Without the build tag external, that is only local://. `.ci/nightly interop` adds Redis and etcd.
package bridge_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
	_ "github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/backends"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// python skips a version manager's wrapper, which is slow.
var python = sync.OnceValue(func() string {
	path, _ := exec.Command("python3", "-c", "import sys; print(sys.executable)").Output()
	return strings.TrimSpace(string(path)) // if it is empty, starting a program fails
})

func drivers() [][]string {
	return [][]string{
		{python(), "../../clients/python/tests/driver.py"}, {"node", "../../clients/javascript/test/driver.js"},
	}
}

// A family is a program and all its descendants, which inherit a mark in their environment.
type family struct {
	t    *testing.T
	mark string
	path string // the setting of PATH
	env  []string
}

func newFamily(t *testing.T, url string) *family {
	source, err := filepath.Abs("../../clients/python/src")
	require.NoError(t, err)
	f := &family{t: t, mark: "TEST_FAMILY=" + rand.Text(), path: backends.Path(t)}
	f.env = []string{
		f.mark, f.path, "LOCKD_BACKEND=" + url, "PYTHONPATH=" + source,
		"PYTHONDONTWRITEBYTECODE=", // or each process would compile the package
	}
	t.Cleanup(func() { signal(f.members(), syscall.SIGKILL) })
	return f
}

func (f *family) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), f.env...)
	return cmd
}

// members returns the IDs of the processes that run.
func (f *family) members() (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, file := range files {
		env, _ := os.ReadFile(file) // it has exited
		if bytes.Contains(env, []byte(f.mark)) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids
}

func (f *family) bridges() []int {
	return slices.DeleteFunc(f.members(), func(pid int) bool {
		args, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
		return !bytes.HasSuffix(args, []byte("lockd\x00bridge\x00"))
	})
}

func (f *family) awaitEnd() {
	kit.WaitFor(f.t, "all processes to end", func() bool { return len(f.members()) == 0 })
}

func signal(pids []int, s syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, s) // it has exited
	}
}

func openRival(t *testing.T, url string) *lockapi.Client {
	rival, err := lockapi.Open(t.Context(), url, lockapi.Options{TTL: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, rival.Close(context.Background())) })
	return rival
}

// The three programs run together, so they also exclude each other.
func TestOneProgramRunsOnEveryURL(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	commands := [][]string{
		{kit.Build(t, "./programs/count", "-ldflags=-s -w")}, // links faster without symbols
		{python(), "programs/count.py"},
		{"node", "programs/count.cjs"},
	}
	run := func(t *testing.T, url string) {
		ledger := filepath.Join(t.TempDir(), "ledger")
		require.NoError(t, os.WriteFile(ledger, nil, 0o600))
		f := newFamily(t, url)
		var running sync.WaitGroup
		for _, command := range commands {
			running.Go(func() {
				out, err := f.command(append(slices.Clip(command), ledger)...).CombinedOutput()
				assert.NoError(t, err, "%v: %s", command, out)
			})
		}
		running.Wait()
		text, err := os.ReadFile(ledger)
		require.NoError(t, err)
		tokens := strings.Fields(string(text))
		assert.Len(t, tokens, 20*len(commands))
		var last uint64
		for _, word := range tokens {
			token, err := strconv.ParseUint(word, 10, 64)
			require.NoError(t, err)
			require.Greater(t, token, last)
			last = token
		}
		f.awaitEnd()
	}
	t.Run("node", func(t *testing.T) { run(t, "lockd://"+servers.StartLockd(t, 1).Nodes.Endpoints()) })
	backends.Each(t, run)
}
