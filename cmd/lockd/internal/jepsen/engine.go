package jepsen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
	"github.com/lockd-io/lockd/jepsen/checker"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// ownWork is the delay between reading and writing an in-process resource.
const ownWork = 100 * time.Microsecond

// engine runs the application workload and checks the intervals in which its clients considered
// their leases valid.
func (f *jepsenFlags) engine(ctx context.Context, stderr io.Writer) (_ jepsenResult, err error) {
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
			return jepsenResult{}, cli.Usagef("--resource %s: %w", f.resource, err)
		}
		defer shared.Close()
		e.Resource = shared
		e.Clock = history.HostClock
		e.Work = workload.RemoteWork
	}
	if f.out != "" {
		file, err := f.create("leases.jsonl")
		if err != nil {
			return jepsenResult{}, fmt.Errorf("--out: %w", err)
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		var mu sync.Mutex // one line at a time
		e.OnLease = func(b history.LocalLease) error {
			mu.Lock()
			defer mu.Unlock()
			return history.WriteLease(file, b)
		}
	}
	stop := f.progress(record, stderr)
	leases, runErr := e.Run(ctx)
	stop()
	tally, err := e.Resource.Tally()
	if err != nil {
		return jepsenResult{}, fmt.Errorf("the resource: %w", err)
	}
	r := f.engineResult(leases, tally, runErr)
	r.Began = record.Began()
	if len(leases) > 0 {
		last := slices.MaxFunc(leases, func(a, b history.LocalLease) int { return cmp.Compare(a.To, b.To) })
		r.Idle = time.Duration(e.Clock() - last.To).Seconds()
	}
	return r, nil
}

func (f *jepsenFlags) engineResult(leases []history.LocalLease, tally workload.Tally, runErr error) jepsenResult {
	r := jepsenResult{
		Verdict: checker.Pass.String(), Seed: f.load.Seed, Operations: len(leases), Groups: 1, Findings: []string{},
		Outcomes: map[string]int{
			"held": len(leases), "write ok": tally.Taken, "write overtaken": tally.Refused,
			"writes of the twin lost": tally.TwinLost(),
		},
	}
	for _, finding := range checker.MutualExclusion(leases) {
		r.Findings = append(r.Findings, finding.String())
	}
	if lost := tally.Lost(); lost > 0 {
		r.Findings = append(r.Findings, fmt.Sprintf("the fenced resource lost %d of %d writes", lost, tally.Taken))
	}
	if runErr != nil {
		r.Findings = append(r.Findings, runErr.Error())
	}
	switch {
	case len(r.Findings) > 0:
		r.Verdict = checker.Violated.String()
	case len(leases) == 0:
		r.Verdict, r.Findings = checker.Undecided.String(), []string{"no client ever held the lock"}
	}
	return r
}

// create creates a file in --out.
func (f *jepsenFlags) create(name string) (*os.File, error) {
	if err := os.MkdirAll(f.out, 0o700); err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(f.out, name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
}
