package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

const (
	// programsMax is how many programs the clients belong to, if there are so many clients.
	programsMax = 8
	// patience limits one measurement, because etcd's client waits for ever if the servers have died.
	patience = 5 * time.Minute
)

// A contest is what some clients do.
type contest struct {
	name    string
	clients int
	shared  bool // all want the same lock
}

// measure returns how many locks a second clients get and release.
func (c *contest) measure(ctx context.Context, l library, addresses []string, duration time.Duration) (rate float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var programs []program
	defer func() {
		for _, p := range programs {
			err = errors.Join(err, p.close())
		}
	}()
	for range min(c.clients, programsMax) {
		p, err := l(ctx, addresses)
		if err != nil {
			return 0, err
		}
		programs = append(programs, p)
	}
	var clients []client
	for i := range c.clients {
		name := fmt.Sprint("lock/", i)
		if c.shared {
			name = "lock/shared"
		}
		one, err := programs[i%len(programs)].client(ctx, name)
		if err != nil {
			return 0, err
		}
		clients = append(clients, one)
	}
	return c.run(ctx, clients, duration)
}

// run has all clients lock and unlock.
func (c *contest) run(ctx context.Context, clients []client, duration time.Duration) (float64, error) {
	var holders atomic.Int64
	return harness.Cycles(len(clients), duration, func(i int, cycles *harness.Counter) error {
		for cycles.Continue() {
			unlock, err := clients[i].lock(ctx)
			if err != nil {
				return err
			}
			if holders.Add(1) != 1 && c.shared {
				return errors.New("two clients hold the lock")
			}
			holders.Add(-1)
			if err := unlock(ctx); err != nil {
				return err
			}
			cycles.Done()
		}
		return clients[i].finish()
	})
}
