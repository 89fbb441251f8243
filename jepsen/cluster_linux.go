package jepsen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	clusterClients = 12
	// clusterTimeout is how long a cluster without faults may take to serve, even on a busy host.
	clusterTimeout = time.Minute
	// clusterQuietTime is how long the clients continue after the last fault, at least. It outlasts
	// their longest session.
	clusterQuietTime = 3 * time.Second
	// clusterSearchTime limits the search in a group of names, which has two seconds of operations.
	clusterSearchTime = 30 * time.Second
)

// firstFaults begin every run. A minute has room for only half of all faults, and chance alone
// would often leave out a whole family.
var firstFaults = []string{
	"leader-partition", "leader-kill", "leader-pause", "member-churn", "bridge-partition", "one-way-loss",
	"ring-partition", "all-kill", "full-partition",
}

// Run starts the nodes, runs the workload under faults, and checks its history and the nodes. If
// ctx ends, Run heals the faults and checks the history so far. The result is nil if the test could
// not begin. An error alongside a result is from the cleanup.
func (c *Cluster) Run(ctx context.Context) (_ *Result, err error) {
	only := cmp.Or(c.Only, regexp.MustCompile(""))
	if err := testbed.CheckRootless(only); err != nil { // while Dir is still empty
		return nil, fmt.Errorf("%w: %w", ErrNoFault, err)
	}
	trial, err := c.newTrial()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, trial.Rig.Close()) }()
	faults, err := trial.SelectFaults(only)
	if err != nil {
		return nil, err
	}
	load, err := c.newLoad(trial.Rig)
	if err != nil {
		return nil, err
	}
	defer closeBackends(load)
	if err := c.start(ctx, trial.Rig); err != nil {
		return nil, err
	}
	c.logf("%d clients run the workload %s for %v, under %s (seed %d)",
		load.Clients, c.Workload, c.Time, report.Plural(len(faults), "kind of fault", "kinds of fault"), c.Seed)

	// The clients outlast ctx, because only they can show what the last fault has done.
	working, stopClients := context.WithCancel(context.WithoutCancel(ctx))
	record := history.NewRecorder()
	checked := make(chan *Result)
	go func() {
		checked <- RunLoad(working, load, LoadOptions{SearchTime: clusterSearchTime, Recorder: record})
	}()
	trial.Inject(ctx, &testbed.Nemesis{
		Rig: trial.Rig, Faults: faults, First: firstFaults, Seed: c.Seed, Log: c.Log,
		FaultMax: 3 * time.Second, PauseMax: 1500 * time.Millisecond,
	}, c.Time)
	c.logf("the faults have ended; checking the cluster and the history")
	trial.Recover()
	awaitGrant(trial, record)
	wait.For(ctx, nil, clusterQuietTime)
	stopClients()

	r := <-checked
	trial.Check(r.history, r.Began)
	r.addTrial(trial, "", c.command())
	return r, nil
}

func (c *Cluster) newTrial() (*testbed.Trial, error) {
	if c.Nodes < 3 {
		return nil, fmt.Errorf("%d nodes: the faults need at least 3", c.Nodes)
	}
	rig, err := testbed.NewRootless(c.Dir, c.Lockd, c.Nodes, testbed.ShortLog()...)
	return &testbed.Trial{Rig: rig}, err
}

func (c *Cluster) start(ctx context.Context, rig *testbed.Rig) error {
	c.logf("starting %d nodes, with their logs in %s", c.Nodes, c.Dir)
	ctx, done := context.WithTimeout(ctx, clusterTimeout)
	defer done()
	if err := rig.Bootstrap(ctx); err != nil {
		return fmt.Errorf("start the cluster, whose logs are in %s: %w", c.Dir, err)
	}
	return nil
}

// newLoad returns clients that run until they are stopped, with one backend for each node and one
// for all. The caller must close those.
func (c *Cluster) newLoad(rig *testbed.Rig) (*workload.Load, error) {
	load := &workload.Load{
		Seed: c.Seed, Names: workload.Names(c.Workload, ""), Clients: clusterClients, Pinned: min(c.Nodes, clusterClients/2),
		Time: math.MaxInt64, TTL: time.Second, Wait: 100 * time.Millisecond, Timeout: 2 * time.Second,
		RenameEvery: 2 * time.Second,
	}
	if load.Names == nil {
		return nil, fmt.Errorf("no workload is named %q", c.Workload)
	}
	all := strings.Split(rig.Endpoints(), ",")
	for _, endpoints := range append(slices.Collect(slices.Chunk(all, 1)), all) {
		b, err := remote.Open(endpoints, remote.Options{})
		if err != nil {
			closeBackends(load)
			return nil, err
		}
		load.Backends = append(load.Backends, b)
	}
	return load, nil
}

func closeBackends(load *workload.Load) {
	for _, b := range load.Backends {
		b.Close()
	}
}

// awaitGrant gives the clients time to reconnect after the last fault.
func awaitGrant(trial *testbed.Trial, record *history.Recorder) {
	for began := time.Now(); !trial.Broken && time.Since(began) < clusterTimeout; time.Sleep(250 * time.Millisecond) {
		if trial.GrantedSinceHeal(record.History(), record.Began()) {
			return
		}
	}
}

// command returns the command that repeats the run.
func (c *Cluster) command() string {
	text := fmt.Sprintf("lockd-jepsen run --seed %d --time %v --nodes %d --workload %s",
		c.Seed, c.Time, c.Nodes, c.Workload)
	if c.Only != nil {
		text += fmt.Sprintf(" --only '%s'", c.Only)
	}
	return text
}

func (c *Cluster) logf(format string, args ...any) {
	if c.Log != nil {
		c.Log(fmt.Sprintf(format, args...))
	}
}

// addTrial adds a trial's findings to the result, and its faults and nodes to the report.
func (r *Result) addTrial(trial *testbed.Trial, note, command string) {
	r.Service = "lockd"
	r.Verdict = trial.Verdict(r.Verdict)
	r.Findings = append(r.Findings, trial.Findings()...)
	figures := trial.Figures()
	figures.Add(&testbed.Figures{
		Operations: r.Operations, Searched: r.Searched, Shown: r.Shown, Witnessed: r.Witnessed, Expired: r.Expired,
	})
	r.drawTrial = func(page *report.Page) {
		page.Note = note
		page.Facts = []string{"to reproduce: " + command}
		page.NotTried = []string{RootAdds}
		page.Figures = figures.List()
		trial.Draw(page, r.Began)
	}
}
