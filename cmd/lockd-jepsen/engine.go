package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// ownWork is the delay between reading and writing an in-process resource.
const ownWork = 100 * time.Microsecond

// engine runs the application workload and checks the intervals in which its clients considered
// their leases valid.
func (f *testFlags) engine(ctx context.Context, stderr io.Writer) (_ *jepsen.Result, err error) {
	record := history.NewRecorder()
	e := workload.Engine{
		Seed: f.load.Seed, Clients: f.load.Clients, FirstClient: f.first, Time: f.load.Time, TTL: f.load.TTL,
		Name:     f.prefix + "resource",
		Resource: new(workload.Resource), Clock: record.Now, Work: ownWork,
		Open: func(int) (backend.Backend, error) { return f.Open(ctx) },
	}
	if f.resource != "" {
		shared, err := workload.DialResource(f.resource)
		if err != nil {
			return nil, cli.Usagef("--resource %s: %w", f.resource, err)
		}
		defer shared.Close()
		e.Resource = shared
		e.Clock = history.HostClock
		e.Work = workload.RemoteWork
	}
	if f.out != "" {
		file, err := f.create("holds.jsonl")
		if err != nil {
			return nil, fmt.Errorf("--out: %w", err)
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		var mu sync.Mutex // one line at a time
		e.OnHold = func(b history.Hold) error {
			mu.Lock()
			defer mu.Unlock()
			return history.WriteHold(file, b)
		}
	}
	stop := f.progress(record, stderr)
	defer stop()
	r, err := jepsen.RunEngine(ctx, &e)
	if err != nil {
		return nil, err
	}
	r.Began = record.Began()
	return r, nil
}

// create creates a file in --out.
func (f *testFlags) create(name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(f.out, name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
}
