//go:build linux

package suite

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/jobqueue"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// detach is mixed, with clients that also detach and resume.
func detach() cluster {
	return cluster{clients: load{names: workload.Names("mixed", ""), detach: true}, quiet: nativeQuiet}
}

// requireResumes doubts a history in which resumes have not had each of their results.
func (t *trial) requireResumes(h history.History) {
	for _, code := range []string{"", history.Busy, history.NotHeld} {
		n := tallyOf("resumes with the result "+cmp.Or(code, "ok"), h, func(o history.Op) bool {
			return o.Resumes() && o.Status != history.Unknown && o.Code == code
		})
		t.Fact("%s: %d", n.what, n.count)
		if n.count == 0 {
			t.Doubt("this run tested too little: no %s", n.what)
		}
	}
}

// tickets has processes in every language hand locks to each other.
func tickets() cluster {
	return cluster{clients: queuedJobs{}, faults: commonFaults, keepsTickets: true}
}

// driverOptions runs a driver on the clients' host. Options.Env can only add variables, so env
// removes this host's own settings.
func (t *trial) driverOptions(command []string) clientdriver.Options {
	cmd := t.Rig.Command(context.Background(), command...)
	unset := []string{"env"}
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if !slices.ContainsFunc(cmd.Env, func(kept string) bool { return strings.HasPrefix(kept, name+"=") }) {
			unset = append(unset, "-u", name)
		}
	}
	return clientdriver.Options{Command: append(unset, cmd.Args...), Env: cmd.Env}
}

// queuedJobs is a jobqueue.Queue, with a worker for each client library.
type queuedJobs struct {
	basic bool // see jobqueue.Queue
}

func (j queuedJobs) start(ctx context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	driver, err := t.Build(ctx, goDriver)
	if err != nil {
		return nil, err
	}
	reader, err := t.Rig.Open("")
	if err != nil {
		return nil, err
	}
	t.Defer(reader.Close)
	operator, err := t.Rig.Operator()
	if err != nil {
		return nil, err
	}
	t.Defer(func() error {
		operator.Close()
		return nil
	})
	library := func(name string, command ...string) jobqueue.Library {
		return jobqueue.Library{Name: name, Driver: t.driverOptions(command)}
	}
	python := filepath.Join(t.Source("clients"), "python/tests/driver.py")
	q := &jobqueue.Queue{
		Endpoints: strings.Split(t.Rig.Endpoints(), ","), Seed: t.Seed, Record: history.NewRecorder(),
		Host: t.Rig, Backend: reader, Operator: operator, Basic: j.basic,
		Libraries: []jobqueue.Library{
			library("Go", driver),
			library("Python (threads)", "python3", "-B", python),
			library("Python (asyncio)", "python3", "-B", python, "--asyncio"),
			library("JavaScript", "node", filepath.Join(t.Source("clients"), "javascript/test/driver.js")),
		},
	}
	var outcome jobqueue.Outcome
	stop := t.inBackground(func(ctx context.Context) (_ *jepsen.Result, err error) {
		outcome, err = q.Run(ctx)
		return nil, err
	})
	return func() (*jepsen.Result, error) {
		_, err := stop()
		if err != nil {
			t.Doubt("the clients failed: %v", err)
		}
		facts, missing := q.Judge(outcome.Counts, t.Time)
		for _, fact := range facts {
			t.Fact("%s", fact)
		}
		for _, lack := range missing {
			t.Doubt("this run tested too little: %s", lack)
		}
		result := jepsen.Check(q.Record.History(), t.searchLimit())
		result.Began = q.Record.Began()
		if err == nil || len(outcome.LeftBehind) > 0 {
			reportLeftBehind(result, outcome.LeftBehind)
		}
		return result, nil
	}, nil
}
