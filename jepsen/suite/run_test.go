//go:build root

package suite_test

import (
	"bytes"
	"context"
	"encoding/json"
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

	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A trial runs one workload against one cluster under injected faults.
type trial struct {
	t        *testing.T
	dir      string
	binary   string
	workload string // or the name of a setting
	number   int    // index of the workload; each starts with different faults
	rig      *testbed.Rig
	events   []testbed.Event
	broken   bool // the cluster has not recovered from the last event
	stepped  bool // the wall clock was stepped, so log timestamps are wrong
	page     report.Page
}

// trialClients is the number of clients at a time.
const trialClients = 20

// quietTime is how long clients keep running after the last fault.
const quietTime = 15 * time.Second

// A clientResult is the output of `lockd-jepsen --json`.
type clientResult struct {
	Verdict    string
	Began      time.Time
	Operations int
	Searched   int
	Shown      int
	Witnessed  int
	Expired    int
	Outcomes   report.Outcomes
	Idle       float64 `json:"idle_seconds"`
	Findings   []string
}

// withFaults runs the trial under injected faults and adds its figures to all.
func (run *trial) withFaults(ctx context.Context, all *figures) {
	run.with(ctx, all, func(ctx context.Context) {
		faults, missing := possibleFaults(run.t, run.rig)
		if usual := defaultFaults(run.workload); usual != nil && *only == "" {
			faults = slices.DeleteFunc(faults, func(f testbed.Fault) bool { return !slices.Contains(usual, f.Name) })
		}
		run.page.Facts = append(run.page.Facts, missing...)
		run.events = run.injectFaults(ctx, faults)
	})
}

// with runs the trial while disturb disrupts the cluster, which must then recover unaided.
func (run *trial) with(ctx context.Context, all *figures, disturb func(context.Context)) {
	t := run.t
	defer func() { // runs even if the cluster does not recover
		if t.Failed() {
			t.Logf("to reproduce: %s; -report=DIR keeps the logs", run.makeCommand())
		}
	}()
	require.NoError(t, os.MkdirAll(run.dir, 0o700))
	var err error
	flags := []string{"--snapshot-bytes", "50000", "--trailing-logs", "16"}
	if run.workload == together {
		flags = nil // some faults need a leader that still has the whole log
	}
	run.rig, err = testbed.New(run.dir, run.binary, *nodeCount, flags...)
	require.NoError(t, err)
	defer func() { assert.NoError(t, run.rig.Close()) }()
	chooseLogStores(run.rig)
	if s := settingOf(run.workload); s != nil {
		require.NoError(t, s.prepare(t, run.rig, run.dir))
	}
	require.NoError(t, run.rig.Start())
	awaitReady(t, run.rig)
	work := run.startClients()
	disturb(ctx)
	awaitReady(t, run.rig)
	got := work(ctx)
	if got.Idle > quietTime.Seconds()/2 {
		t.Errorf("no client used the lock for %.1f s after the last fault: it is granted to a client that is unaware of it",
			got.Idle)
	}
	agreed := run.checkLiveness()

	timeline, err := run.rig.Timeline()
	assert.NoError(t, err)
	sum := figures{
		operations: got.Operations, searched: got.Searched, shown: got.Shown, witnessed: got.Witnessed, expired: got.Expired,
		terms: len(timeline.Terms), snapshots: timeline.SnapshotsInstalled, processes: len(timeline.Processes),
		compared: agreed.Entries,
	}
	for _, e := range run.events {
		sum.fault(e.Fault)
	}
	all.add(&sum)
	t.Logf("seed %d: %s: %v; %v", *seed, got.Verdict, &sum, got.Outcomes)
	run.reportFaults(got.Began)
	if !run.stepped {
		run.reportTimeline(timeline, got.Began)
	}
	run.page.Title, run.page.Service, run.page.Verdict, run.page.Findings = "lockd, "+run.workload, "lockd", got.Verdict,
		got.Findings
	run.page.Findings = append(run.page.Findings, findingsOf(agreed)...)
	run.page.Facts = append(run.page.Facts, "to reproduce: "+run.makeCommand())
	run.page.Clients, run.page.Figures, run.page.Outcomes = trialClients, sum.list(), got.Outcomes
	run.writeReport()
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
	limit := *duration
	if load == "engine" {
		ttl = "4s"         // these clients should keep their locks
		limit += time.Hour // they are interrupted below
	}
	var stdout, stderr bytes.Buffer
	cmd := run.rig.Command(context.Background(), servers.Jepsen(t), "--endpoints", run.rig.Endpoints(),
		"--workload", load, "--seed", fmt.Sprint(*seed),
		"--time", limit.String(), "--clients", fmt.Sprint(trialClients), "--ttl", ttl, "--wait", "100ms", "--timeout", "2s",
		"--out", filepath.Join(run.dir, "history"), "--json")
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // forward Ctrl-C only after recovery
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { // if the test has not waited for it
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return func(ctx context.Context) (got clientResult) {
		if load == "engine" { // Idle needs the whole quiet time, however long the last fault took
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, quietTime)
			defer cancel()
		}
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
func (run *trial) injectFaults(ctx context.Context, faults []testbed.Fault) []testbed.Event {
	t := run.t
	some := *duration - quietTime
	ctx, done := context.WithTimeout(ctx, some)
	defer done()
	faultMax := 4 * time.Second
	if run.workload == together {
		faultMax = 7 * time.Second // longer than these clients' timeout
	}
	n := testbed.Nemesis{
		Rig: run.rig, Faults: faults, Seed: *seed, Skip: run.number * len(faults) / 6, FaultMax: faultMax,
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
	events, err := n.Run(ctx, some)
	if err != nil {
		run.events, run.broken = events, true
		t.Fatalf("the nemesis: %v", err)
	}
	if *only == "" && !n.Single {
		at := time.Now()
		require.NoError(t, run.rig.FailPower(run.rig.Nodes...))
		events = append(events, testbed.Event{Fault: powerFailure, Target: "all nodes", Begin: at, End: time.Now()})
	}
	require.NoError(t, run.rig.Start())
	return events
}
