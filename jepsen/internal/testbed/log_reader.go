//go:build linux

package testbed

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A logReader copies a node's standard error to its log. Locking it stops the reading.
type logReader struct {
	log io.Writer
	mu  sync.Mutex // held while writing to log, and while reading is stopped
}

func (l *logReader) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(line)
}

// read connects cmd's standard error to a pipe and copies it to the log in the background. The
// channel is closed at EOF. With a plain io.Writer, exec would wait for its own copy to finish,
// even while reading is stopped.
func (l *logReader) read(cmd *exec.Cmd, log io.Writer) (over <-chan struct{}, err error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr, l.log = to, log
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer from.Close()
		_, _ = io.Copy(l, from)
	}()
	return done, nil
}

// stopReading stops reading the node's standard error and fills the pipe with empty lines, so that
// the node's next write blocks until resume is called.
func (n *Node) stopReading() (resume func(), err error) {
	n.reader.mu.Lock()
	end, err := unix.Open(fmt.Sprintf("/proc/%d/fd/2", n.pid()), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		n.reader.mu.Unlock()
		return nil, err
	}
	defer unix.Close(end)
	for range 10 { // the blocked copy can still drain the pipe once
		for lines := bytes.Repeat([]byte{'\n'}, 4096); len(lines) > 0; {
			if _, err := unix.Write(end, lines); err != nil {
				lines = lines[:len(lines)/2] // less space is left
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	return n.reader.mu.Unlock, nil
}
