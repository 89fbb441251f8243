package script

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// A busyPipe is a worker's input on which another script arrives during each write.
type busyPipe struct {
	w     *worker
	sent  chan struct{} // closed when the first script was sent
	wrote int
}

func (p *busyPipe) Write(b []byte) (int, error) {
	p.wrote++
	if p.wrote == 2 {
		select {
		case <-p.sent:
		case <-time.After(time.Minute):
		}
	}
	if p.wrote < 5 {
		p.w.add("", new(Script), new(frame.Script))
		p.w.flush()
	}
	return len(b), nil
}

func (p *busyPipe) Close() error { return nil }

// The goroutine that sends a script does not keep writing a stream of other scripts, because it
// holds its keys meanwhile.
func TestScriptsOfOthersAreSentByTheWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &busyPipe{sent: make(chan struct{})}
		p.w = newWorker(&Process{In: p}, false)
		p.w.spawn = func(f func()) { go f() }
		began := time.Now()
		p.w.add("", new(Script), new(frame.Script))
		p.w.flush()
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the first script was sent after those of others, %v later", waited)
		}
		close(p.sent)
		synctest.Wait()
		if p.wrote != 5 || len(p.w.unsent) > 0 {
			t.Errorf("%d writes, %d bytes are unsent", p.wrote, len(p.w.unsent))
		}
	})
}
