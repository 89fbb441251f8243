//go:build unix

// Package servers ties servers to a test: it provides the lockd program, gives package launcher's
// nodes their ports, directories and keys, and ends processes and proxies when the test ends.
package servers

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

// A Process is a program that ends with its test, if not earlier.
type Process struct{ *launcher.Process }

// Launch starts a program, and kills it when the test ends.
func Launch(t *testing.T, command ...string) *Process {
	t.Helper()
	return LaunchCmd(t, exec.Command(command[0], command[1:]...))
}

// LaunchCmd is like Launch, for a command that needs more than arguments.
func LaunchCmd(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
	kit.RestoreSignals()
	p, err := launcher.Start(cmd)
	if err != nil {
		t.Fatalf("%v: .ci/deps installs the programs that tests need", err)
	}
	t.Cleanup(p.Kill)
	return &Process{p}
}

// Boot starts a node without waiting for it, and kills that process when the test ends.
func Boot(t *testing.T, n *launcher.Node) *Process {
	t.Helper()
	require.NoError(t, n.Start())
	t.Cleanup(n.Latest().Kill)
	return &Process{n.Latest()}
}

// Await waits for a condition, and fails the test if the process exits without meeting it.
func (p *Process) Await(t *testing.T, what string, met func() bool) {
	t.Helper()
	kit.WaitFor(t, what, func() bool {
		running := p.Running()
		if met() {
			return true
		}
		if !running {
			t.Fatalf("%v ended before: %s\n%s", p.Cmd.Args, what, p.Output())
		}
		return false
	})
}

// AwaitReady waits until `lockd serve` has printed that it is ready. That needs neither a
// certificate nor a route to the node.
func (p *Process) AwaitReady(t *testing.T) {
	t.Helper()
	p.AwaitText(t, readyLine)
}

// AwaitText waits until the process has printed a string.
func (p *Process) AwaitText(t *testing.T, text string) {
	t.Helper()
	p.Await(t, text, func() bool { return strings.Contains(p.Output(), text) })
}

// Interrupt sends SIGINT and waits for the process to exit.
func (p *Process) Interrupt() {
	p.Signal(os.Interrupt)
	<-p.Exited()
}

// Build compiles a Go program from the module in a directory.
func Build(t *testing.T, binary, dir, path string) {
	t.Helper()
	kit.Run(t, "go", "build", "-C", dir, "-o", binary, path)
}
