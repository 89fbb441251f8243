//go:build root

package suite_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A trial runs one workload against one cluster under injected faults.
type trial struct {
	testbed.Trial
	t        *testing.T
	dir      string
	binary   string
	workload string // or the name of a setting
	number   int    // index of the workload; each starts with different faults
	page     report.Page
}

// trialClients is the number of clients at a time.
const trialClients = 20

// quietTime is how long clients keep running after the last fault.
const quietTime = 15 * time.Second

// clientsTime only ends clients that outlive the test. The trial interrupts them after the quiet
// time, however long the last fault took.
func clientsTime() time.Duration { return *duration + 10*time.Minute }

// A clientResult is the output of `lockd-jepsen test --json`.
type clientResult struct {
	Verdict    verdict.Verdict
	Began      time.Time
	Operations int
	Searched   int
	Shown      int
	Witnessed  int
	Expired    int
	Outcomes   report.Outcomes
	Idle       float64 `json:"idle_seconds"`
	Findings   []string

	Linearizability verdict.Verdict
	Evidence        map[string][]int
}

// withFaults runs the trial under injected faults and adds its figures to all.
func (run *trial) withFaults(ctx context.Context, all *testbed.Figures) {
	run.with(ctx, all, func(ctx context.Context) {
		faults := possibleFaults(run.t, &run.Trial)
		if usual := defaultFaults(run.workload); usual != nil && *only == "" {
			faults = slices.DeleteFunc(faults, func(f testbed.Fault) bool { return !slices.Contains(usual, f.Name) })
		}
		run.injectFaults(ctx, faults)
	})
}

// with runs the trial while disturb disrupts the cluster, which must then recover unaided.
func (run *trial) with(ctx context.Context, all *testbed.Figures, disturb func(context.Context)) {
	t := run.t
	defer func() { // runs even if the cluster does not recover
		if t.Failed() {
			t.Logf("to reproduce: %s; -report=DIR keeps the logs", run.makeCommand())
		}
	}()
	require.NoError(t, os.MkdirAll(run.dir, 0o700))
	var err error
	flags := testbed.ShortLog()
	if run.workload == together {
		flags = nil // some faults need a leader that still has the whole log
	}
	run.Rig, err = testbed.New(run.dir, run.binary, *nodeCount, flags...)
	require.NoError(t, err)
	defer func() { assert.NoError(t, run.Rig.Close()) }()
	chooseLogStores(run.Rig)
	if s := settingOf(run.workload); s != nil {
		require.NoError(t, s.prepare(t, run.Rig, run.dir))
	}
	require.NoError(t, run.Rig.Start())
	awaitReady(t, run.Rig)
	work := run.startClients()
	disturb(ctx)
	run.Recover()
	quiet, done := context.WithTimeout(ctx, quietTime)
	defer done()
	got := work(quiet)
	if got.Idle > quietTime.Seconds()/2 {
		t.Errorf("no client used the lock for %.1f s after the last fault: it is granted to a client that is unaware of it",
			got.Idle)
	}
	run.conclude(&got, all)
}

// conclude checks the cluster after its clients have exited, and writes the report.
func (run *trial) conclude(got *clientResult, all *testbed.Figures) {
	t := run.t
	run.NodeSessions = protocolOf(run.workload) != nil ||
		slices.Contains([]string{together, loss, background, slewDaemon}, run.workload)
	run.LongHolds = run.workload == outage || run.workload == dnsName
	assert.NoError(t, run.loadHistory())
	run.Check(run.page.History, got.Began)
	for _, finding := range run.Findings() {
		t.Error(finding)
	}
	sum := run.Figures()
	sum.Add(&testbed.Figures{
		Operations: got.Operations, Searched: got.Searched, Shown: got.Shown, Witnessed: got.Witnessed, Expired: got.Expired,
	})
	all.Add(&sum)
	page := &run.page
	page.Title = "lockd, " + run.workload
	page.Service = "lockd"
	page.Verdict = run.Verdict(got.Verdict)
	page.Findings = slices.Concat(got.Findings, run.Findings())
	page.Facts = append(page.Facts, "to reproduce: "+run.makeCommand())
	page.Linearizability = got.Linearizability
	page.Evidence = got.Evidence
	page.Clients = trialClients
	page.Figures = sum.List()
	page.Outcomes = got.Outcomes
	run.Draw(page, got.Began)
	t.Logf("seed %d: %s: %v; %v", *seed, page.Verdict, &sum, got.Outcomes)
	saveFile(t, filepath.Join(run.dir, "report.html"), page.Write)
}

// loadHistory adds the history of operations or of leases to the page, unless it has the holds.
func (run *trial) loadHistory() (err error) {
	if run.page.Holds {
		return nil
	}
	run.page.History, err = loadFile(filepath.Join(run.dir, "history", "history.jsonl"), history.Load)
	if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	run.page.Holds = true
	leases, err := loadFile(filepath.Join(run.dir, "history", "holds.jsonl"), history.LoadHolds)
	run.page.History = report.HoldsOf(leases)
	return err
}

// makeCommand returns the command that repeats the trial.
func (run *trial) makeCommand() string {
	args := fmt.Sprintf("-seed=%d -duration=%v", *seed, *duration)
	if *logStores != "" {
		args += " -log-store=" + *logStores
	}
	return fmt.Sprintf("make jepsen ARGS='%s' WORKLOAD=%s", args, run.workload)
}

// startClients starts the clients and returns a function that waits for their verdict.
func (run *trial) startClients() func(context.Context) clientResult {
	if p := protocolOf(run.workload); p != nil {
		return run.startProtocolClients(p)
	}
	if run.workload == together {
		return run.startTogether()
	}
	if run.workload == loss {
		return run.startLoss()
	}
	if run.workload == background {
		return run.startBackground()
	}
	if run.workload == slewDaemon || run.workload == slewOscillator {
		return run.startSlewed()
	}
	if run.workload == dnsName {
		return run.startByName()
	}
	if run.workload == outage {
		return run.startSlowWork()
	}
	t, load := run.t, run.workload
	if settingOf(load) != nil {
		load = "mixed"
	}
	ttl := "1s" // short, so that many expire
	if load == "engine" {
		ttl = "4s" // these clients should keep their locks
	}
	var stdout, stderr bytes.Buffer
	cmd := run.Rig.Command(context.Background(), servers.Jepsen(t), "test", "--endpoints", run.Rig.Endpoints(),
		"--workload", load, "--seed", fmt.Sprint(*seed),
		"--time", clientsTime().String(), "--clients", fmt.Sprint(trialClients), "--ttl", ttl, "--wait", "100ms",
		"--timeout", "2s", "--out", filepath.Join(run.dir, "history"), "--json")
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // forward Ctrl-C only after recovery
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { // if the test has not waited for it
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return func(ctx context.Context) (got clientResult) {
		stopping := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(os.Interrupt) })
		defer stopping()
		ended := cmd.Wait()
		if err := json.Unmarshal(stdout.Bytes(), &got); err != nil {
			t.Fatalf("%v (%v): got %s %s; want no error", err, ended, stdout.String(), stderr.String())
		}
		if got.Verdict != "pass" {
			t.Errorf("got %s; want a pass", stdout.String())
		}
		if exit, ok := ended.(*exec.ExitError); ended != nil && (!ok || got.Verdict == "pass" && ctx.Err() == nil) {
			t.Errorf("the clients: %v %v\n%s", ended, exit, stderr.String())
		}
		return got
	}
}

// injectFaults injects faults and finishes with a power failure on all nodes.
func (run *trial) injectFaults(ctx context.Context, faults []testbed.Fault) {
	t := run.t
	faultMax := 4 * time.Second
	if run.workload == together {
		faultMax = 7 * time.Second // longer than these clients' timeout
	}
	n := testbed.Nemesis{
		Rig: run.Rig, Faults: faults, Seed: *seed, Skip: run.number * len(faults) / 6, FaultMax: faultMax,
		PauseMax: 2 * time.Second,
		Log:      func(text string) { t.Log(text) },
	}
	if run.workload == dnsName { // a majority is always reachable, and most faults outlast a TTL
		n.Single, n.FaultMax, n.PauseMax = true, 20*time.Second, 6*time.Second
	}
	if run.workload == outage { // between two, the work has time to stop, and the next to start
		n.Single, n.PauseMax = true, 20*time.Second
		n.FaultMin, n.FaultMax = 5*time.Second, 30*time.Second
	}
	run.Inject(ctx, &n, *duration-quietTime)
	if *only == "" && !n.Single && !run.Broken {
		e := testbed.Event{Fault: testbed.PowerFailure, Target: "all nodes", Begin: time.Now()}
		require.NoError(t, run.Rig.FailPower(run.Rig.Nodes...))
		e.End = time.Now()
		run.Events = append(run.Events, e)
	}
}
