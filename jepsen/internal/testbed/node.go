//go:build linux

package testbed

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/volume"
)

// A Node is one cluster member, across restarts.
type Node struct {
	ID      string
	Address string   // where clients and nodes reach it
	host    []string // command prefix for running on its host
	args    []string
	disk    *volume.Volume
	log     *os.File
	reader  logReader // copies standard error to log
	Journal string    // file with its state hash at each index

	mu         sync.Mutex // guards the fields below
	program    string     // the lockd binary for the next start
	extraFlags []string   // flags for the next start
	cmd        *exec.Cmd
	exited     chan struct{} // closed when cmd has exited
	stopped    bool          // SIGSTOP
	joins      bool          // its disk was wiped, so it joins the existing cluster
}

func (n *Node) dataDir() string { return filepath.Join(n.disk.Dir, "data") }

// setExtraFlags sets additional flags, which apply from the node's next start.
func (n *Node) setExtraFlags(flags ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.extraFlags = flags
}

// start starts the node unless it is running.
func (n *Node) start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.runningLocked() {
		return nil
	}
	args := slices.Concat(n.host, []string{n.program}, n.args, n.extraFlags)
	if n.joins {
		args = append(args, "--bootstrap-expect", "0")
	}
	cmd := exec.Command(args[0], args[1:]...)
	said, err := n.reader.read(cmd, n.log)
	if err != nil {
		return err
	}
	cmd.Stdout = stdoutWriter{n.log}
	cmd.WaitDelay = time.Second // a surviving child can hold the pipe open
	writeMark(n.log, startMark)
	err = cmd.Start()
	_ = cmd.Stderr.(io.Closer).Close() // the process has its own descriptor
	if err != nil {
		return err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = cmd.Wait() // the log shows how it exited
		select {
		case <-said:
		case <-time.After(cmd.WaitDelay): // reading is stopped, or a child holds the pipe open
		}
		writeMark(n.log, endMark)
	}()
	n.cmd = cmd
	n.exited = done
	n.stopped = false
	return nil
}

func (n *Node) runningLocked() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// Running reports whether the process exists, paused or not.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.runningLocked()
}

func (n *Node) paused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stopped
}

// pid returns the process ID, or 0 if the node is not running.
func (n *Node) pid() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.runningLocked() {
		return 0
	}
	return n.cmd.Process.Pid
}

// signal sends a signal. The channel is closed when the process exits.
func (n *Node) signal(s syscall.Signal) (exited <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.runningLocked() {
		none := make(chan struct{})
		close(none)
		return none
	}
	_ = n.cmd.Process.Signal(s)
	switch s {
	case syscall.SIGSTOP:
		n.stopped = true
	case syscall.SIGCONT:
		n.stopped = false
	default: // other signals neither pause nor resume it
	}
	return n.exited
}

// awaitExit waits for the process to exit, and kills it after timeout.
func (n *Node) awaitExit(exited <-chan struct{}, timeout time.Duration) {
	if n.paused() {
		timeout = 0 // a paused process does not react
	}
	select {
	case <-exited:
	case <-time.After(timeout):
		<-n.signal(syscall.SIGKILL)
	}
}

// stop sends a signal and waits for the process to exit, killing it after timeout.
func (n *Node) stop(s syscall.Signal, timeout time.Duration) { n.awaitExit(n.signal(s), timeout) }

// awaitOpened waits until the node has opened its data directory or exited. A process that has just
// started might still reject the directory.
func (n *Node) awaitOpened(timeout time.Duration) {
	for end := time.Now().Add(timeout); n.Running() && !n.opened() && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
	}
}

// opened reports whether the log shows that the latest process opened its data directory.
func (n *Node) opened() bool {
	log, err := os.ReadFile(n.log.Name())
	return err == nil &&
		bytes.Contains(log[max(0, bytes.LastIndex(log, []byte(markPrefix+startMark+" "))):], []byte("msg=started "))
}

// kill sends SIGKILL and waits for the process to exit.
func (n *Node) kill() { n.stop(syscall.SIGKILL, time.Minute) }
