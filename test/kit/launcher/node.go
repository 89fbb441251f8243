package launcher

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
)

// A Node is one server, across restarts. Changes to its fields apply from its next start. The
// caller must order those changes and calls to Start; the other methods are safe at any time.
type Node struct {
	ID      string
	Address string // where clients and nodes reach it

	Prefix  []string // a command that execs the program, for example in a network namespace
	Program string   // any build of lockd, or another server
	Args    []string

	// Redirect, if set, directs the output of each process before it starts. atExit is called when
	// that process has exited or failed to start. By default, the Process captures its output.
	Redirect func(cmd *exec.Cmd) (atExit func(), err error)
	// Get, if set, replaces plain HTTP in queries, for a node with TLS or in another network. It
	// must fail for any status other than 200.
	Get func(ctx context.Context, path string) ([]byte, error)

	latest atomic.Pointer[Process]
}

// NewNode returns a `lockd serve` that is not started.
func NewNode(program, id, address, dataDir string, flags ...string) *Node {
	args := []string{"serve", "--node-id", id, "--data-dir", dataDir, "--listen", address}
	return &Node{ID: id, Address: address, Program: program, Args: append(args, flags...)}
}

// Flag returns the value of a flag, or "".
func (n *Node) Flag(name string) string {
	if i := n.valueIndex(name); i > 0 {
		return n.Args[i]
	}
	return ""
}

// SetFlag changes the value of a flag, or adds the flag.
func (n *Node) SetFlag(name, value string) {
	if i := n.valueIndex(name); i > 0 {
		n.Args[i] = value
	} else {
		n.Args = append(n.Args, name, value)
	}
}

// valueIndex returns the index of a flag's last value, which is the one that counts, or 0.
func (n *Node) valueIndex(name string) int {
	for i, arg := range slices.Backward(n.Args) {
		if arg == name {
			return i + 1
		}
	}
	return 0
}

// DataDir returns the data directory.
func (n *Node) DataDir() string { return n.Flag("--data-dir") }

// Start starts a process, with extra flags for that process only. It does not wait for readiness.
func (n *Node) Start(extra ...string) (err error) {
	args := slices.Concat(n.Prefix, []string{n.Program}, n.Args, extra)
	args = append(args, withoutFirstWait(n.Program, args)...)
	cmd := exec.Command(args[0], args[1:]...)
	atExit := func() {}
	if n.Redirect != nil {
		if atExit, err = n.Redirect(cmd); err != nil {
			return fmt.Errorf("start %s: %w", n.ID, err)
		}
	}
	p, err := start(cmd, atExit)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.ID, err)
	}
	n.latest.Store(p)
	return nil
}

// Latest returns the latest process, or nil before the first start.
func (n *Node) Latest() *Process { return n.latest.Load() }

// Running reports whether the node has a process, paused or not.
func (n *Node) Running() bool { return n.Latest() != nil && n.Latest().Running() }

// Paused reports whether Pause or Signal has paused the latest process.
func (n *Node) Paused() bool { return n.Latest() != nil && n.Latest().Paused() }

// Up reports whether the node is running and not paused.
func (n *Node) Up() bool { return n.Running() && !n.Paused() }

// Signal sends a signal to the node's process, if it has one.
func (n *Node) Signal(s os.Signal) {
	if p := n.Latest(); p != nil {
		p.Signal(s)
	}
}

// Kill kills the node's process, if it has one, and waits for it to exit. Its data remains.
func (n *Node) Kill() {
	if p := n.Latest(); p != nil {
		p.Kill()
	}
}
