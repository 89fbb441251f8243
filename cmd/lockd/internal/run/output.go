package run

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// pipeSizeMax is the most that a pipe holds. Anything beyond it was written after the command
	// ended, by a process that it left behind.
	pipeSizeMax = 1 << 20
	// drainPause is how long a pipe that such a process keeps open must be empty to count as
	// drained.
	drainPause = 50 * time.Millisecond
	// drainTimeout is how long a slow reader of the output can delay the release.
	drainTimeout = time.Second
)

// A tee passes a command's output on, and keeps its end. A nil tee keeps nothing.
type tee struct {
	files   [2]*os.File // for the command: its standard output and error
	readers []*os.File
	ended   atomic.Bool   // the command has ended
	drained chan struct{} // closed when everything has been passed on

	mu   sync.Mutex
	tail []byte
}

// newTee starts copying. If stdout and stderr are the same file, as under cron, they share a pipe,
// which keeps their order.
func newTee(stdout, stderr *os.File) (*tee, error) {
	t := &tee{drained: make(chan struct{})}
	var copies sync.WaitGroup
	for i, to := range []*os.File{stdout, stderr} {
		if i == 1 && sameFile(stdout, stderr) {
			t.files[1] = t.files[0]
			break
		}
		r, w, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		t.files[i], t.readers = w, append(t.readers, r)
		copies.Go(func() {
			defer r.Close()
			if open := t.copy(to, r); open {
				// A daemon or a logger that the command has left behind would die of SIGPIPE.
				if err := child.PassOn(to, r); err != nil {
					fmt.Fprintf(stderr, "lockd: warning: the command's remaining processes lose their output: %v\n", err)
				}
			}
		})
	}
	go func() {
		copies.Wait()
		close(t.drained)
	}()
	return t, nil
}

func sameFile(a, b *os.File) bool {
	first, err := a.Stat()
	second, other := b.Stat()
	return err == nil && other == nil && os.SameFile(first, second)
}

// copy passes on what the command has written, and reports whether a process that it has left
// behind might write more.
func (t *tee) copy(to io.Writer, from *os.File) (open bool) {
	buffer := make([]byte, 32<<10)
	for left := pipeSizeMax; left > 0; {
		ended := t.ended.Load()
		if ended {
			_ = from.SetReadDeadline(time.Now().Add(drainPause))
		}
		n, err := from.Read(buffer)
		t.keep(buffer[:n])
		if _, failed := to.Write(buffer[:n]); errors.Is(failed, syscall.EPIPE) {
			return false // the command gets SIGPIPE, as it would without the tee
		}
		if ended {
			left -= max(n, pipeSizeMax/128) // a process that trickles must not keep this going
		}
		// A read that began before the command ended is woken up, and might have missed something.
		if err != nil && (ended || !errors.Is(err, os.ErrDeadlineExceeded)) {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
	return true
}

func (t *tee) keep(more []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tail = append(t.tail, more...)
	t.tail = t.tail[:copy(t.tail, t.tail[max(0, len(t.tail)-api.RunOutputSizeMax):])]
}

// end returns the end of the output of a command that has ended.
func (t *tee) end() string {
	if t == nil {
		return ""
	}
	t.ended.Store(true)
	for _, w := range t.files {
		_ = w.Close()
	}
	for _, r := range t.readers {
		_ = r.SetReadDeadline(time.Now().Add(drainPause))
	}
	select {
	case <-t.drained:
	case <-time.After(drainTimeout):
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.tail)
}

// flush waits, after end, until all output has been passed on or an interrupt arrives.
func (t *tee) flush(signals <-chan os.Signal) {
	if t != nil {
		awaitSignal(t.drained, signals, child.IsInterrupt)
	}
}
