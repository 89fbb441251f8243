package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A cached lock is most at risk when its process is paused: the service recalls it, gets no
// response, and grants it to another client, and then the process resumes. So some caching clients
// run in a child process (cached_child.go). The child stops itself at a dangerous point, and the
// parent, in this file, resumes or kills it after a while, and records that as a fault.

// A long pause outlasts a recall that arrives in its first second, but not a session with longTTL.
const longPauseMin, longPauseMax = 6 * time.Second, 7 * time.Second

// How often a stop ends in each way, relative to the others. A short pause lasts up to ttl.
const (
	killWeight       = 1
	longPauseWeight  = 5
	shortPauseWeight = 2
)

// A message is one line from a child to its parent. One field is set.
type message struct {
	Attempt *history.Attempt `json:",omitempty"`
	Event   *history.Event   `json:",omitempty"`
	// Stops means that the process is about to stop itself. The parent resumes or kills it.
	Stops bool `json:",omitempty"`
}

// supervise runs clients like first in one child after another, until ctx ends.
func (w *world) supervise(ctx context.Context, first *cacher, service target, seed uint64) error {
	self, err := os.Executable()
	rng := rand.New(rand.NewPCG(seed, uint64(first.number)))
	for err == nil && ctx.Err() == nil {
		cmd := exec.Command(self, childArgs(first, service, rng.Uint64())...)
		err = w.runChild(ctx, cmd, first.by, rng)
	}
	return err
}

// childArgs returns the command line that cacheAsChild parses.
func childArgs(first *cacher, service target, seed uint64) []string {
	return []string{
		"cache",
		"-endpoints", strings.Join(service.endpoints, ","), "-dir", service.dir,
		"-ca", service.files.CA, "-cert", service.files.Cert, "-key", service.files.Key,
		"-quiet", strings.Join(first.quiet, ","), "-by", first.by, "-number", fmt.Sprint(first.number),
		"-ttl", first.ttl.String(), "-seed", fmt.Sprint(seed),
	}
}

// runChild runs a child until ctx ends or it has killed the child.
func (w *world) runChild(ctx context.Context, cmd *exec.Cmd, by string, rng *rand.Rand) error {
	cmd.Stderr = os.Stderr
	stdin, errIn := cmd.StdinPipe()
	stdout, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut, startChild(cmd)); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = stdin.Close() })() // the child then exits
	stops, exited := make(chan int64, 1), make(chan struct{})
	go func() {
		defer close(exited)
		w.readChild(stdout, stops)
	}()
	for {
		select {
		case <-exited:
			return cmd.Wait()
		case <-time.After(watchEvery): // it might have stopped only after it was resumed
		case stoppedAt := <-stops:
			pause, kill := choosePause(rng)
			if kill {
				w.recordKill(by, stoppedAt)
				_ = cmd.Process.Kill()
				<-exited
				_ = cmd.Wait()
				return nil
			}
			wait.For(ctx, nil, pause)
			w.recordPause(by, stoppedAt)
		}
		resume(cmd.Process)
	}
}

// readChild adds a child's records to the trace until its output ends. When the child announces a
// stop, it sends the time on stops, unless an earlier one is still there.
func (w *world) readChild(stdout io.Reader, stops chan<- int64) {
	lines := json.NewDecoder(stdout)
	for {
		var m message
		if lines.Decode(&m) != nil {
			return
		}
		switch {
		case m.Attempt != nil:
			w.recordAttempt(*m.Attempt)
		case m.Event != nil:
			w.record(*m.Event)
		case m.Stops && len(stops) == 0:
			stops <- history.HostClock()
		}
	}
}

// choosePause decides for how long a child stays stopped, or that it is killed.
func choosePause(rng *rand.Rand) (pause time.Duration, kill bool) {
	short := time.Duration(rng.Int64N(int64(ttl)))
	switch n := rng.IntN(killWeight + longPauseWeight + shortPauseWeight); {
	case n < killWeight:
		return 0, true
	case n < killWeight+longPauseWeight:
		return longPauseMin + time.Duration(rng.Int64N(int64(longPauseMax-longPauseMin))), false
	}
	return short, false
}

// recordKill records a fault that lasts until the killed child's sessions have expired.
func (w *world) recordKill(by string, stoppedAt int64) {
	w.record(history.Event{
		Kind: history.Killed, What: "a process is killed: " + by, By: by, From: stoppedAt, To: stoppedAt + int64(longTTL),
	})
}

// recordPause records a pause that ends now.
func (w *world) recordPause(by string, stoppedAt int64) {
	w.record(history.Event{
		Kind: history.Paused, What: "a process is paused: " + by, By: by, From: stoppedAt, To: history.HostClock(),
	})
}
