//go:build linux

package suite

import (
	"context"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/revision"
)

const (
	nativeClients = 20
	// nativeQuiet outlasts the longest session of a load.
	nativeQuiet = 3 * time.Second
)

// native returns a cluster whose clients call the backend directly. kind is that of their locks:
// see workload.Names.
func native(kind string) cluster {
	return cluster{clients: load{names: workload.Names(kind, "")}, quiet: nativeQuiet}
}

// mixed begins with one fault of each family, which chance alone would often leave out of a minute.
func mixed() cluster {
	c := native("mixed")
	c.first = []string{
		"large-packet-loss", // only a healthy cluster must grant despite it
		"leader-partition", "leader-kill", "leader-pause", "member-churn", "bridge-partition", "one-way-loss",
		"ring-partition", "all-kill", "full-partition",
	}
	return c
}

func certificates() cluster {
	c := native("mixed")
	c.prepare = func(_ context.Context, t *trial) error { return t.Rig.Encrypt() }
	return c
}

// versions switches between the previous release and this tree with one more feature level: see
// fsm/api/level_next.go.
func versions() cluster {
	c := native("mixed")
	c.prepare = func(ctx context.Context, t *trial) error {
		source, err := revision.CopyPreviousRelease(ctx, t.Scratch)
		if err != nil {
			return err
		}
		older, err := t.buildFrom(ctx, source, "cmd/lockd")
		if err != nil {
			return err
		}
		newer, err := t.Build(ctx, "cmd/lockd", "-tags=nextlevel")
		t.Rig.SwitchBetween(older, newer)
		return err
	}
	return c
}

// inBackground runs clients in this process until finish is called, or the run ends.
func (r *Run) inBackground(run func(context.Context) (*jepsen.Result, error)) (finish func() (*jepsen.Result, error)) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	var result *jepsen.Result
	var err error
	running.Go(func() { result, err = run(ctx) })
	finish = func() (*jepsen.Result, error) {
		stop()
		running.Wait()
		return result, err
	}
	r.Defer(func() error {
		_, _ = finish() // the run has reported them, or has failed for another reason
		return nil
	})
	return finish
}

// A load is clients that record a history of operations on these locks.
type load struct {
	names  []workload.Name
	detach bool // see workload.Load
}

func (l load) start(_ context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	clients := &workload.Load{
		Seed: t.Seed, Names: l.names, Clients: nativeClients, Pinned: t.Nodes, Time: math.MaxInt64, Detach: l.detach,
		TTL:  time.Second, // short, so that many expire
		Wait: 100 * time.Millisecond, Timeout: 2 * time.Second, RenameEvery: 2 * time.Second,
	}
	// One backend stays on each node, and one follows the leader.
	for _, node := range append(strings.Split(t.Rig.Endpoints(), ","), "") {
		b, err := t.Rig.Open(node)
		if err != nil {
			return nil, err
		}
		t.Defer(b.Close)
		clients.Backends = append(clients.Backends, b)
	}
	record := history.NewRecorder()
	finish := t.inBackground(func(ctx context.Context) (*jepsen.Result, error) {
		return jepsen.RunLoad(ctx, clients, jepsen.LoadOptions{SearchTime: t.searchLimit(), Recorder: record}), nil
	})
	return func() (*jepsen.Result, error) {
		t.awaitGrant(record)
		if l.detach {
			t.requireResumes(record.History())
		}
		return finish()
	}, nil
}

// awaitGrant gives the clients time to reconnect after the last fault.
func (t *trial) awaitGrant(record *history.Recorder) {
	for began := time.Now(); time.Since(began) < readyTimeout; time.Sleep(250 * time.Millisecond) {
		if t.Broken || len(t.Events) == 0 || t.GrantedSinceHeal(record.History(), record.Began()) {
			return
		}
	}
}

func engine() cluster { return cluster{clients: applications{}} }

// applications use the Go client, and write to one fenced resource.
type applications struct{}

func (applications) start(_ context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	e := &workload.Engine{
		Seed: t.Seed, Clients: nativeClients, FirstClient: 1, Time: math.MaxInt64, Name: "resource",
		TTL:      4 * time.Second, // these clients should keep their locks
		Resource: new(workload.Resource), Clock: history.HostClock, Work: 100 * time.Microsecond,
		Open: func(int) (backend.Backend, error) { return t.Rig.Open("") },
	}
	finish := t.inBackground(func(ctx context.Context) (*jepsen.Result, error) { return jepsen.RunEngine(ctx, e) })
	return func() (*jepsen.Result, error) {
		result, err := finish()
		if err != nil {
			return nil, err
		}
		result.Began = hostClockZero()
		if result.Idle > usualQuiet.Seconds()/2 {
			t.Doubt("no client used the lock in the last %.1f s: it might be granted to one that is unaware of it",
				result.Idle)
		}
		return result, nil
	}, nil
}
