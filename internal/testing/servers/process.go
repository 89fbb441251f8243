//go:build unix

// Package servers runs server programs for tests, singly or as clusters on loopback whose leaders
// can be killed.
package servers

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/logtest"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// A Process is a program that runs until it is killed.
type Process struct {
	command *exec.Cmd
	said    logtest.Buffer
	ended   chan struct{}
}

// Launch starts a program, and kills it when the test ends.
func Launch(t *testing.T, command ...string) *Process {
	t.Helper()
	p := &Process{command: exec.Command(command[0], command[1:]...), ended: make(chan struct{})}
	p.command.Stdout, p.command.Stderr = &p.said, &p.said
	p.command.WaitDelay = time.Second
	if err := p.command.Start(); err != nil {
		t.Fatalf("%v: .ci/deps clients installs what is needed", err)
	}
	go func() {
		defer close(p.ended)
		_ = p.command.Wait() // either it was killed, or its output shows why it exited
	}()
	t.Cleanup(p.Kill)
	return p
}

// Output returns the process's output so far.
func (p *Process) Output() string { return p.said.String() }

// Await waits for a condition, and fails the test if the process exits first.
func (p *Process) Await(t *testing.T, what string, met func() bool) {
	t.Helper()
	require.Eventually(t, what, func() bool {
		select {
		case <-p.ended:
			t.Fatalf("%v ended:\n%s", p.command.Args, p.Output())
		default:
		}
		return met()
	})
}

// AwaitText waits until the process has printed a string.
func (p *Process) AwaitText(t *testing.T, text string) {
	t.Helper()
	p.Await(t, text, func() bool { return strings.Contains(p.Output(), text) })
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	_ = p.command.Process.Kill()
	<-p.ended
}

// Interrupt sends SIGINT and waits for the process to exit.
func (p *Process) Interrupt() {
	_ = p.command.Process.Signal(os.Interrupt)
	<-p.ended
}

// Build compiles a Go program from the module in a directory.
func Build(t *testing.T, binary, dir, path string) {
	t.Helper()
	require.Command(t, "go", "build", "-C", dir, "-o", binary, path)
}
