package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
	"github.com/lockd-io/lockd/jepsen/workload"
)

const (
	clientCount = 6 // one process each
	// progressTimeout is how long the lock may go unused, even after a fault.
	progressTimeout = 30 * time.Second
	// extension multiplies a trial's duration for as long as no update has been lost.
	extension = 4
)

// A trial is one store under one fault. All clients update one resource, and only while the store
// and their own clocks say that they hold the lock.
type trial struct {
	store
	journal *journal
	rng     *rand.Rand
	servers harness.Cluster
	ahead   map[*harness.Server]time.Duration // clock offsets
	clients []*exec.Cmd
	faults  int // injected so far
}

// runTrial returns a finished trial, whose journal has the result.
func runTrial(ctx context.Context, e *harness.Env, s store, f fault, lasts time.Duration, seed uint64) (*trial, error) {
	t := &trial{store: s, journal: &journal{began: time.Now()}, rng: rand.New(rand.NewPCG(seed, 5)),
		ahead: make(map[*harness.Server]time.Duration)}
	var err error
	if t.servers, err = e.Start(ctx, withFakeClock(s.Service)); err != nil {
		return nil, err
	}
	socket := filepath.Join(t.servers[0].Dir, "resource")
	l, err := workload.Listen(socket)
	if err != nil {
		return nil, err
	}
	served := make(chan error, 1)
	go func() { served <- workload.ServeResource(l, t.journal) }()
	if err = t.startClients(socket, seed); err == nil {
		err = t.injectFaults(ctx, f, lasts)
	}
	for _, c := range t.clients {
		_ = c.Process.Kill()
		_ = c.Wait()
	}
	if err := errors.Join(err, l.Close(), <-served); err != nil {
		return nil, err // the harness adds the server logs and cleans up
	}
	t.servers.Stop()
	return t, nil
}

func (t *trial) startClients(resource string, seed uint64) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for i := range clientCount {
		c := exec.Command(self, "clients", "-store", t.store.clients, "-addresses", t.servers.Endpoints(),
			"-resource", resource, "-number", fmt.Sprint(i+1), "-seed", fmt.Sprint(seed), "-ttl", t.ttl.String())
		c.Stderr = os.Stderr
		if err := c.Start(); err != nil {
			return err
		}
		t.clients = append(t.clients, c)
	}
	return nil
}

// injectFaults injects f repeatedly. After each injection, the clients must make progress again.
func (t *trial) injectFaults(ctx context.Context, f fault, lasts time.Duration) error {
	if err := t.awaitProgress(); err != nil {
		return err
	}
	began := time.Now()
	for time.Since(began) < lasts || f.inject != nil && !t.journal.isBroken() && time.Since(began) < extension*lasts {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(t.ttl/2 + time.Duration(t.rng.Int64N(int64(t.ttl)))):
		}
		if f.inject == nil {
			continue
		}
		targets := t.servers
		if !f.all {
			targets = targets[t.rng.IntN(len(targets)):][:1]
		}
		if err := f.inject(t, ctx, targets); err != nil {
			return err
		}
		t.faults++
		if err := t.awaitProgress(); err != nil {
			return err
		}
	}
	return nil
}

// awaitProgress waits for ten more updates.
func (t *trial) awaitProgress() error {
	before, _ := t.journal.Tally()
	for end := time.Now().Add(progressTimeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if now, _ := t.journal.Tally(); now.Written >= before.Written+10 {
			return nil
		}
	}
	return fmt.Errorf("no progress for %v", progressTimeout)
}
