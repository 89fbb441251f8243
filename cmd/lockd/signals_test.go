package main

import (
	"bufio"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// Signals that were ignored at the start, as under nohup, do not stop long-running
// commands.
func TestIgnoredSignalsStayIgnored(t *testing.T) {
	kit.Large(t)
	for name, c := range map[string]struct {
		began string
		args  []string
	}{
		"serve": {"ready node=a listen=", []string{"serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen",
			"127.0.0.1:0",
			"--bootstrap-expect", "1", "--bootstrap-wait=1ms", "--log-level", "error"}},
		"dev": {"ready endpoints=", []string{"dev", "--listen", "127.0.0.1:0"}},
	} {
		t.Run(name, func(t *testing.T) {
			serving, lines := hangupIgnored(t, c.args...)
			address := awaitLine(t, lines, c.began)
			hangUp(t, serving)
			out, err := exec.Command("lockd", "run", "--wait", "1m", "--endpoints", address, "x", "--", "true").CombinedOutput()
			if err != nil {
				t.Errorf("after HUP and INT: %v\n%s", err, out)
			}
			bench, rows := hangupIgnored(t, "bench", "--endpoints", address, "--clients", "1", "--duration", "1s",
				"--warmup", "1ms")
			awaitLine(t, rows, "")
			hangUp(t, bench)
			for rows.Scan() {
			}
			assert.NoError(t, bench.Wait(), "bench, after HUP and INT")
			stopProgram(t, serving, syscall.SIGTERM) // an earlier handled signal would make this one fatal
		})
	}
}

// hangupIgnored starts lockd as nohup and a shell's & do.
func hangupIgnored(t *testing.T, args ...string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	path, err := exec.LookPath("lockd")
	require.NoError(t, err)
	cmd := exec.Command("sh", append([]string{"-c", `trap "" HUP INT; exec "$0" "$@"`, path}, args...)...)
	cmd.Stderr = os.Stderr
	return program(t, cmd)
}

// hangUp sends the signals of a lost terminal.
func hangUp(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT} {
		require.NoError(t, cmd.Process.Signal(sig))
	}
}
