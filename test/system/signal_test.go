//go:build root

package system

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
)

// elapsed returns a condition that becomes true once span has passed.
func elapsed(span string) func() bool {
	d, err := time.ParseDuration(span)
	if err != nil {
		panic(err)
	}
	at := time.Now().Add(d)
	return func() bool { return time.Now().After(at) }
}

// A request to exit ends a waiting `lockd run`, stopped or not, without a core dump, and removes it
// from the queue. Other signals do not. SIGHUP depends on the terminal: see package endings.
func TestSignalsWhileWaiting(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	holder, _, release := c.holdingRun("waited-for", "10s")
	// Use a separate process group: SIGTSTP does not stop a process in an orphaned group, and a
	// container's groups are all orphaned.
	waiting := func() *process {
		cmd := exec.Command(binary, "run", "--endpoints", c.endpoints(), "waited-for", "--", "false")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		p := start(t, cmd)
		c.awaitWaiters("waited-for", 1)
		return p
	}
	for _, sig := range []syscall.Signal{unix.SIGINT, unix.SIGQUIT, unix.SIGABRT, unix.SIGTERM} {
		for _, stopped := range []bool{false, true} {
			p := waiting()
			if stopped {
				p.Signal(unix.SIGTSTP)
				kit.WaitFor(t, "it is stopped", func() bool {
					return strings.Contains(readFile(t, fmt.Sprintf("/proc/%d/stat", p.PID())), ") T ")
				})
			}
			p.Signal(sig)
			p.Signal(unix.SIGCONT)
			code := p.wait(t)
			status := p.Cmd.ProcessState.Sys().(syscall.WaitStatus)
			if code != 128+int(sig) || !status.Signaled() || status.CoreDump() {
				t.Errorf("%s, stopped %v: exit %d, %v", unix.SignalName(sig), stopped, code, p.Cmd.ProcessState)
			}
			if text := p.Stderr.String(); text != "" {
				t.Errorf("%s: it says\n%s", unix.SignalName(sig), tail(text, 5))
			}
			if w := c.show("waited-for").Waiters; len(w) != 0 {
				t.Errorf("%s: it is still in the queue: %+v", unix.SignalName(sig), w)
			}
		}
	}
	p := waiting()
	for _, sig := range []syscall.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM, unix.SIGWINCH, unix.SIGCONT} {
		p.Signal(sig)
	}
	c.awaitWaiters("waited-for", 1)
	release()
	p.assertExit(t, 1)
	holder.wait(t)
}

// A runner loses the lock for a command that it lacks permission to kill. It warns that the command
// might still be running, and does not wait for it.
func TestSetUIDLoss(t *testing.T) {
	t.Parallel()
	runRounds(t, 1, func(r *overlapRound) {
		holder := r.runAs(unprivileged, shortTTL)
		command := r.command()
		defer unix.Kill(-command, unix.SIGKILL)
		require.NoError(r.T, r.c.all().Pause())
		code := holder.wait(r.T)
		r.c.all().Signal(unix.SIGCONT)
		if text := holder.Stderr.String(); code != 74 || !strings.Contains(text, "MAY STILL RUN") {
			r.Errorf("exit %d:\n%s", code, text)
		}
		if err := unix.Kill(command, 0); err != nil {
			r.Errorf("the command is no longer running: %v", err)
		}
		_ = unix.Kill(-command, unix.SIGKILL) // as root
		r.startNext().assertExit(r.T, 0)
	})
}
