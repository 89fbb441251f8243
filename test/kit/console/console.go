//go:build linux

// Package console runs an interactive shell on a pseudo-terminal, for tests. Job control, Ctrl-C
// and Ctrl-Z go through the kernel and the shell, as they do for a user.
//
//	c := console.New(t, "dash", "RUNNER="+path)
//	c.Type("$RUNNER x | less\n")
//	c.Await("first line")
//	c.Type(console.CtrlZ)
//	c.Await("Stopped")
//
// The terminal echoes its input. Have the shell assemble any awaited string, as in echo d""one, or
// Await matches the echo of the command.
package console

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Keys that make the terminal send a signal or EOF.
const (
	CtrlC         = "\x03"
	CtrlD         = "\x04"
	CtrlZ         = "\x1a"
	CtrlBackslash = "\x1c"
)

// shells are the supported shells, with flags that turn off startup files, history and
// line editing.
var shells = map[string][]string{
	"bash": {"--norc", "--noprofile", "--noediting", "-i"},
	"dash": {"-i"},
}

// waitTimeout bounds a wait.
const waitTimeout = 30 * time.Second

// A Console is an interactive shell on its own terminal.
type Console struct {
	t     testing.TB
	keys  *os.File
	shell *exec.Cmd

	mu     sync.Mutex
	screen strings.Builder // output since the last Await
}

// New starts bash or dash with additional environment variables. All processes on the terminal are
// killed when the test ends.
func New(t testing.TB, shell string, environment ...string) *Console {
	t.Helper()
	keys, tty := open(t)
	defer tty.Close()
	c := &Console{t: t, keys: keys, shell: exec.Command(shell, shells[shell]...)}
	c.shell.Stdin = tty
	c.shell.Stdout = tty
	c.shell.Stderr = tty
	c.shell.Env = append(os.Environ(), append([]string{"PS1=", "ENV=", "HISTFILE=", "TERM=xterm"}, environment...)...)
	c.shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.NoError(t, c.shell.Start())
	read := make(chan struct{})
	go func() {
		defer close(read)
		_, _ = io.Copy(c, keys)
	}()
	t.Cleanup(func() {
		_ = c.shell.Process.Kill()
		_ = c.shell.Wait()
		killSession(c.shell.Process.Pid)
		<-read // ends when the terminal's last process exits
		keys.Close()
	})
	return c
}

// open opens a terminal.
func open(t testing.TB) (keys, tty *os.File) {
	t.Helper()
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	require.NoError(t, unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	require.NoError(t, unix.SetNonblock(int(keys.Fd()), true)) // so that Close interrupts a read
	return keys, tty
}

// killSession kills a session's remaining processes.
func killSession(session int) {
	dir, err := os.ReadDir("/proc")
	if err != nil {
		return
	}
	for _, entry := range dir {
		var pid int
		if _, err := fmt.Sscan(entry.Name(), &pid); err != nil {
			continue
		}
		if of, err := unix.Getsid(pid); err == nil && of == session {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
	}
}

// Write appends terminal output to the screen.
func (c *Console) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.screen.Write(p)
}

// HangUp closes the terminal, as sshd does when its connection drops.
func (c *Console) HangUp() {
	c.t.Helper()
	require.NoError(c.t, c.keys.Close())
}

// Type types keys.
func (c *Console) Type(keys string) {
	c.t.Helper()
	_, err := c.keys.WriteString(keys)
	require.NoError(c.t, err)
}

// Await waits for a string to appear after the previously awaited one.
func (c *Console) Await(text string) {
	c.t.Helper()
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if c.found(text) {
			return
		}
	}
	c.t.Fatalf("no %q on the screen, but %q", text, c.Screen())
}

func (c *Console) found(text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, rest, found := strings.Cut(c.screen.String(), text)
	if found {
		c.screen.Reset()
		c.screen.WriteString(rest)
	}
	return found
}

// Screen returns the output since the last Await.
func (c *Console) Screen() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.screen.String()
}

// Code waits for the prompt, and checks the exit code of the last command.
func (c *Console) Code(want int) {
	c.t.Helper()
	c.Type("echo c\"\"ode=$?.\n")
	c.Await(fmt.Sprintf("code=%d.", want))
}
