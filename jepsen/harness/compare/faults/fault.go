package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// A fault is injected repeatedly into a store or its clients.
type fault struct {
	name   string
	inject func(t *trial, ctx context.Context, targets harness.Cluster) error // nil for the control
	all    bool                                                               // targets every server, not one
}

// clockStep is the size of a clock jump. It exceeds every lock's TTL.
const clockStep = 10 * time.Second

var faults = []fault{
	{"no fault", nil, false},
	{"a client pauses for longer than the TTL", (*trial).pauseClient, false},
	{"one server crashes and restarts", (*trial).restart, false},
	{"all servers crash and restart", (*trial).restart, true},
	{"one server pauses for longer than the TTL", (*trial).pauseServer, false},
	{"one server's clock jumps forward", (*trial).stepClocks, false},
	{"all servers' clocks jump forward", (*trial).stepClocks, true},
}

// pauseClient pauses a client that is between its read and its write.
func (t *trial) pauseClient(_ context.Context, _ harness.Cluster) error {
	for end := time.Now().Add(progressTimeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		tally, _ := t.journal.Tally() // in process, so it cannot fail
		if n := tally.AtWork / holdsMax; n > 0 {
			return t.pause(t.clients[n-1].Process, fmt.Sprint("client ", n))
		}
	}
	return fmt.Errorf("no client held the lock for %v", progressTimeout)
}

func (t *trial) pauseServer(_ context.Context, targets harness.Cluster) error {
	return t.pause(targets[0].Process, t.describe(targets))
}

// pause stops a process for longer than the TTL.
func (t *trial) pause(p *os.Process, name string) error {
	err := p.Signal(syscall.SIGSTOP)
	t.journal.fault(name + " is paused")
	time.Sleep(t.ttl * time.Duration(110+t.rng.IntN(100)) / 100)
	t.journal.fault(name + " resumes")
	return errors.Join(err, p.Signal(syscall.SIGCONT))
}

func (t *trial) restart(_ context.Context, targets harness.Cluster) (err error) {
	for _, s := range targets {
		s.Kill()
	}
	t.journal.fault(t.describe(targets) + " crashes and restarts")
	for _, s := range targets {
		err = errors.Join(err, s.Start())
	}
	return err
}

func (t *trial) stepClocks(ctx context.Context, targets harness.Cluster) error {
	t.journal.fault(fmt.Sprintf("%s's clock jumps forward by %v s", t.describe(targets), clockStep.Seconds()))
	for _, s := range targets {
		t.ahead[s] += clockStep
		if err := setClock(ctx, s, t.ahead[s]); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) describe(targets harness.Cluster) string {
	switch {
	case len(t.servers) == 1:
		return "the server"
	case len(targets) == 1:
		return "one server"
	}
	return "every server"
}
