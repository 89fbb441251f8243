package main

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/console"
)

// Without a terminal, SIGHUP comes from logrotate or a reload, and does not stop a node.
func TestHangupWithoutTerminal(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	for began, args := range map[string][]string{
		"ready node=a listen=": {"serve", "--node-id", "a", "--data-dir", t.TempDir(), "--bootstrap-expect", "1",
			"--bootstrap-wait=1ms"},
		"ready endpoints=": {"dev"},
	} {
		cmd := exec.Command("lockd", append(args, "--listen", "127.0.0.1:0")...)
		cmd.Stderr, cmd.SysProcAttr = io.Discard, &syscall.SysProcAttr{Setsid: true}
		node, lines := program(t, cmd)
		address := awaitLine(t, lines, began)
		require.NoError(t, node.Process.Signal(syscall.SIGHUP))
		kit.Run(t, "lockd", "run", "--wait", "1m", "--endpoints", address, "x", "--", "true")
		stopProgram(t, node, syscall.SIGTERM)
	}
}

// A node whose log has lost its reader keeps running, and stops gracefully.
func TestClosedLogPipe(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	for began, args := range map[string][]string{
		"ready node=a listen=": {"serve", "--node-id", "a", "--data-dir", t.TempDir(), "--bootstrap-expect", "1",
			"--bootstrap-wait=1ms"},
		"ready endpoints=": {"dev"},
	} {
		reader, log, err := os.Pipe()
		require.NoError(t, err)
		require.NoError(t, reader.Close())
		cmd := exec.Command("lockd", append(args, "--listen", "127.0.0.1:0", "--log-level", "info")...)
		cmd.Stderr = log
		node, lines := program(t, cmd)
		require.NoError(t, log.Close())
		awaitLine(t, lines, began)
		stopProgram(t, node, syscall.SIGTERM)
	}
}

// A node that was started from a terminal stops gracefully when that terminal hangs up.
func TestHangupOfTerminal(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	c := console.New(t, "dash")
	c.Type("lockd serve --node-id a --data-dir " + t.TempDir() +
		" --listen 127.0.0.1:0 --bootstrap-expect 1 --bootstrap-wait 1ms &\n")
	c.Await("ready node=a")
	c.Type("kill -HUP $!; wait $!\n")
	c.Await("msg=stopped")
	c.Code(0)
}
