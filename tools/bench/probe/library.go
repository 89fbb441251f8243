package main

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/manager"
	_ "github.com/lockd-io/lockd/lockapi/remote" // for the configured cluster
)

// A library is the Go client.
type library struct{ *lockapi.Client }

func openRemote(ctx context.Context, _ []string) (preparer, error) {
	client, err := lockapi.Open(ctx, "", lockapi.Options{TTL: ttl})
	return library{client}.prepare, err
}

// openEmbedded takes ID, DIRECTORY, ADDRESS, ENDPOINTS and, for TLS, the directory of its files.
func openEmbedded(_ context.Context, args []string) (_ preparer, err error) {
	node := cluster.Config{
		ID: args[0], DataDir: args[1], Listen: args[2], Join: strings.Split(args[3], ","), BootstrapExpect: 3,
	}
	if len(args) > 4 {
		file := func(name string) string { return filepath.Join(args[4], name+".pem") }
		files := certs.Files{CA: file("ca"), Cert: file("cert"), Key: file("key")}
		if node.Credentials, err = certs.OpenNode(slog.Default(), files, node.ID, ""); err != nil {
			return nil, err
		}
	}
	s, err := server.Open(server.Config{Node: node})
	if err != nil {
		return nil, err
	}
	return library{s.Client()}.prepare, nil
}

func (c library) prepare(ctx context.Context, feature string, size int) (workload, error) {
	switch feature {
	case "crowd":
		return alone(func(context.Context) error { return nil }), c.crowd(ctx, size)
	case "contended":
		name := fresh()
		cycle := cycleOf(func(ctx context.Context) (*lockapi.Grant, error) { return c.Mutex(name).Acquire(ctx) })
		return workload{callers: slices.Repeat([]operation{cycle}, size)}, nil
	case "reenter":
		m := c.Mutex(fresh()).WithReentrantOwner("request")
		outer, err := m.Acquire(ctx)
		return workload{[]operation{cycleOf(m.Acquire)}, outer.Release}, err
	case "store":
		g, err := c.Mutex(fresh()).Acquire(ctx)
		store := func(ctx context.Context) error { return g.Store(ctx, freshValue(size)) }
		return workload{[]operation{store}, g.Release}, err
	case "manager":
		return c.manage(freshNames(size))
	case "job", "tick":
		return c.tick(feature == "tick"), nil
	}
	if f := c.operations(size)[feature]; f != nil {
		return alone(f), nil
	}
	return workload{}, nil
}

// operations returns the features that need no preparation.
func (c library) operations(size int) map[string]operation {
	crowded := func(kind string) string { return fmt.Sprint(kind, size) }
	return map[string]operation{
		"mutex":  cycleOf(func(ctx context.Context) (*lockapi.Grant, error) { return c.Mutex(fresh()).Acquire(ctx) }),
		"reader": cycleOf(c.RWMutex(crowded(readers)).RAcquire),
		"permits": cycleOf(func(ctx context.Context) (*lockapi.Grant, error) {
			return c.Semaphore(crowded(permits), permitsLimit).Acquire(ctx, 3)
		}),
		"set": cycleOf(func(ctx context.Context) (*lockapi.Grant, error) {
			var specs []lockapi.LockSpec
			for _, name := range freshNames(size) {
				specs = append(specs, lockapi.Exclusive(name))
			}
			return c.All(specs...).Acquire(ctx)
		}),
		"campaign": func(ctx context.Context) error {
			leadership, err := election.New(c.Client, fresh(), "web-1").Campaign(ctx)
			if err != nil {
				return err
			}
			return leadership.Resign(ctx)
		},
		"is_locked": func(ctx context.Context) error { return errorOf(c.Mutex(crowded(queue)).IsLocked(ctx)) },
		"load":      func(ctx context.Context) error { return errorOf(c.Load(ctx, crowded(queue))) },
		"holders":   func(ctx context.Context) error { return errorOf(c.Mutex(crowded(queue)).Holders(ctx)) },
		"list": func(ctx context.Context) error {
			for _, err := range c.List(ctx, crowded(held)+"/") {
				if err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func cycleOf(acquire func(context.Context) (*lockapi.Grant, error)) operation {
	return func(ctx context.Context) error {
		g, err := acquire(ctx)
		if err != nil {
			return err
		}
		return g.Release(ctx)
	}
}

func (c library) manage(names []string) (workload, error) {
	m := manager.New()
	for _, name := range names {
		if err := m.Register(name, manager.Service{Client: c.Client}, lockapi.Exclusive(name)); err != nil {
			return workload{}, err
		}
	}
	return alone(func(ctx context.Context) error {
		hold, err := m.AcquireAll(ctx, names...)
		if err != nil {
			return err
		}
		return hold.Release(ctx)
	}), nil
}

// tick returns a job that is always due, or with a schedule, one that has just run.
func (c library) tick(scheduled bool) workload {
	var spec job.Spec
	if scheduled {
		spec = job.Spec{Schedule: "*/10 * * * *", TZ: "Europe/Berlin", Window: 10 * time.Minute}
	}
	j := c.Job(fresh(), spec)
	return alone(func(ctx context.Context) error {
		return errorOf(j.Tick(ctx, func(context.Context, lockapi.Token) error { return nil }))
	})
}

// crowd takes the crowded locks, and keeps them until the process exits.
func (c library) crowd(ctx context.Context, size int) error {
	first, err := c.Mutex(fmt.Sprint(queue, size)).Acquire(ctx)
	if err != nil {
		return err
	}
	for range size - 1 {
		c.Mutex(fmt.Sprint(queue, size)).AcquireAsync(ctx)
	}
	if err := first.Store(ctx, "10.0.0.7:8080"); err != nil {
		return err
	}
	return parallel(size, func(i int) error {
		for k := range namesPerMember {
			if _, err := c.Mutex(fmt.Sprint(held, size, "/", i, "-", k)).Acquire(ctx); err != nil {
				return err
			}
		}
		if _, err := c.RWMutex(fmt.Sprint(readers, size)).RAcquire(ctx); err != nil {
			return err
		}
		return errorOf(c.Semaphore(fmt.Sprint(permits, size), permitsLimit).Acquire(ctx, 1+i%5))
	})
}
