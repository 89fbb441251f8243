package script

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// worker returns a slot's worker, starting it if necessary. If there are too many slots, it falls
// back on the shared one.
func (r *Runner) worker(ctx context.Context, name, shared string) (*worker, error) {
	r.mu.Lock()
	name = r.slotName(name, shared)
	s := r.slots[name]
	if s == nil || s.needsWorker() {
		s = &slot{ready: make(chan struct{})}
		r.slots[name] = s
		if r.closed || r.start == nil {
			s.err = errNoWorkers
			if r.closed {
				s.err = errClosed
			}
			close(s.ready)
		} else {
			r.running.Go(func() { r.fill(name, s) })
		}
	}
	r.mu.Unlock()
	select {
	case <-s.ready:
	case <-ctx.Done():
		return nil, errWait
	}
	if s.err != nil {
		return nil, data.Error("LOCKD scripts cannot run on this node: " + s.err.Error())
	}
	return s.worker, nil
}

// slotName returns shared if there is no room for the named slot. mu must be held.
func (r *Runner) slotName(name, shared string) string {
	if r.slots[name] != nil {
		return name
	}
	dedicated := len(r.slots)
	for _, common := range [...]string{sharedSlot, briefSlot, longSlot, slowSlot} {
		if r.slots[common] != nil {
			dedicated--
		}
	}
	if dedicated >= workersMax {
		return shared
	}
	return name
}

// readyWorker is like worker, but returns nil rather than wait.
func (r *Runner) readyWorker(name, shared string) *worker {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.slots[r.slotName(name, shared)]
	if s == nil {
		return nil
	}
	select {
	case <-s.ready:
		return s.worker
	default:
		return nil
	}
}

// needsWorker reports whether the slot needs a new worker.
func (s *slot) needsWorker() bool {
	select {
	case <-s.ready:
		return s.worker == nil && time.Now().After(s.until) || s.worker != nil && !s.worker.acceptsScripts()
	default:
		return false
	}
}

// fill starts a slot's worker and watches it until it exits.
func (r *Runner) fill(name string, s *slot) {
	r.mu.Lock()
	w := r.spare
	r.spare = nil
	r.mu.Unlock()
	if w == nil || !w.acceptsScripts() {
		w, s.err = r.startWorker()
	}
	if s.err != nil {
		s.until = time.Now().Add(restartPause)
		r.logger.Error("cannot run Redis scripts", "error", s.err)
		close(s.ready)
		return
	}
	w.brief = name == briefSlot
	w.alone = w.brief || name == longSlot
	s.worker = w
	r.mu.Lock()
	close(s.ready)
	if r.closed { // Close missed this worker
		go w.stop(retired)
	}
	r.mu.Unlock()
	r.prepare()
	w.watch()
	<-w.ended
	r.remove(name, s)
}

// remove forgets a worker that has exited. If the last worker retired, it also stops the spare.
func (r *Runner) remove(name string, s *slot) {
	s.worker.mu.Lock()
	why := s.worker.stopped
	s.worker.mu.Unlock()
	r.counts.ended(why)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.slots[name] == s {
		delete(r.slots, name)
	}
	if why == retired && len(r.slots) == 0 && r.spare != nil {
		go r.spare.stop(retired)
		r.spare = nil
	}
}

// prepare starts a spare worker if there is none.
func (r *Runner) prepare() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.starts || r.closed || r.spare != nil && r.spare.acceptsScripts() {
		return
	}
	r.starts = true
	r.running.Go(func() {
		w, err := r.startWorker()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.starts = false
		switch {
		case err != nil: // fill reports it when a worker is next needed
		case r.closed:
			w.stop(retired)
		default:
			r.spare = w
		}
	})
}

// startWorker starts a worker and waits until it is ready.
func (r *Runner) startWorker() (*worker, error) {
	for n := 1; ; n++ {
		p, err := r.start()
		if err != nil {
			return nil, err
		}
		r.counts.started.Add(1)
		from := bufio.NewReaderSize(p.Out, pipeBuffer)
		if err = r.awaitReady(from); err == nil {
			w := newWorker(p, false)
			w.spawn = func(f func()) {
				r.running.Go(func() {
					defer r.panics.Contain("Redis scripts", nil)
					f()
				})
			}
			r.running.Go(func() {
				defer r.panics.Contain("Redis scripts", nil)
				defer func() { // even after a panic, and exactly once, as Wait requires
					exit := Exit{Reason: "unknown"}
					defer func() { w.end(exit) }()
					w.Kill() // it might have closed only its output
					exit = w.Wait()
				}()
				w.receive(from)
			})
			return w, nil
		}
		p.Kill()
		exit := p.Wait()
		_ = p.In.Close()
		if n == startsMax || exit.Crashed || !errors.Is(err, io.EOF) { // otherwise another process killed it
			return nil, fmt.Errorf("worker failed to start: %w (%s); check that main calls worker.Main() first",
				err, exit.Reason)
		}
	}
}

// awaitReady waits for a worker's Ready message.
func (r *Runner) awaitReady(from *bufio.Reader) error {
	ready := make(chan error, 1)
	go func() {
		_, m, err := frame.Read(from)
		if hello, is := m.(*frame.Ready); err == nil && !is {
			err = frame.ErrInvalid
		} else if err == nil && hello.Warning != "" {
			r.warned.Do(func() {
				r.logger.Warn("Redis scripts run with an incomplete sandbox", "reason", hello.Warning)
			})
		}
		ready <- err
	}()
	timer := time.NewTimer(startMax)
	defer timer.Stop()
	select {
	case err := <-ready:
		return err
	case <-timer.C:
		return errors.New("no response")
	case <-r.closing:
		return errClosed
	}
}

// Close stops all workers. Running scripts fail.
func (r *Runner) Close() {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return
	}
	r.closed = true
	close(r.closing)
	var all []*worker
	if r.spare != nil {
		all = append(all, r.spare)
	}
	for _, s := range r.slots {
		select {
		case <-s.ready:
			if s.worker != nil {
				all = append(all, s.worker)
			}
		default: // startWorker notices closing
		}
	}
	r.mu.Unlock()
	for _, w := range all {
		w.stop(retired)
	}
	r.running.Wait()
}
