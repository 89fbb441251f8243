//go:build linux

package bridge_test

import (
	"bufio"
	"context"
	"io"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/backends"
)

// TTLs, in seconds. A lock with the long one is free only if it was released.
const (
	shortTTL = "2"
	longTTL  = "3600"
)

// However a program ends, it leaves no process, and no lock beyond its lease.
func TestNothingIsLeftBehind(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	ctrlC := func(_ *family, pid int) { signal([]int{-pid}, syscall.SIGINT) }
	stopUnit := func(f *family, _ int) { signal(f.members(), syscall.SIGTERM) }
	kill := func(_ *family, pid int) { signal([]int{pid}, syscall.SIGKILL) }
	py := func(args ...string) []string { return append([]string{python(), "programs/hold.py"}, args...) }
	js := func(ttl string) []string { return []string{"node", "programs/hold.cjs", ttl} }
	backends.Each(t, func(t *testing.T, url string) {
		rival := openRival(t, url)
		for _, c := range []struct {
			name    string
			command []string
			end     func(f *family, pid int)
		}{
			{"Python, fork, Ctrl-C", py(longTTL, "fork"), ctrlC},
			{"Python, spawn, Ctrl-C", py(longTTL, "spawn"), ctrlC},
			{"Python, a unit stops", py(longTTL), stopUnit},
			{"Python, kill -9", py(shortTTL, "leak"), kill},
			{"JavaScript, Ctrl-C", js(longTTL), ctrlC},
			{"JavaScript, a unit stops", js(longTTL), stopUnit},
			{"JavaScript, kill -9", js(shortTTL), kill},
		} {
			t.Run(c.name, func(t *testing.T) {
				f := newFamily(t, url)
				pid, input := f.startHolder(c.command)
				kit.WaitFor(t, "the workers' bridges to end", func() bool { return len(f.bridges()) == 1 })
				c.end(f, pid)
				kit.WaitFor(t, "the bridge to end", func() bool { return len(f.bridges()) == 0 })
				require.NoError(t, input.Close()) // which ends a leaked child
				f.awaitEnd()
				awaitFree(t, rival)
			})
		}
	})
}

// startHolder starts a program in its own process group, and waits until it holds its lock.
func (f *family) startHolder(command []string) (pid int, input io.Closer) {
	cmd := f.command(command...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var stderr kit.LogBuffer
	cmd.Stderr = &stderr
	input, err := cmd.StdinPipe()
	require.NoError(f.t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(f.t, err)
	require.NoError(f.t, cmd.Start())
	f.t.Cleanup(func() {
		signal(f.members(), syscall.SIGKILL)
		_ = cmd.Wait() // it ends by a signal
	})
	line, _ := bufio.NewReader(output).ReadString('\n')
	require.Equal(f.t, "holding\n", line, stderr.String())
	return cmd.Process.Pid, input
}

// awaitFree waits until the programs' locks can be acquired.
func awaitFree(t *testing.T, rival *lockapi.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	for _, name := range []string{"parent", "worker"} {
		grant, err := rival.Mutex(name).Acquire(ctx)
		require.NoError(t, err, name)
		require.NoError(t, grant.Release(ctx))
	}
}
