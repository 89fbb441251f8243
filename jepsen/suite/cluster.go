//go:build linux

package suite

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

const (
	// readyTimeout is how long a cluster without faults may take to serve, even on a busy host.
	readyTimeout = time.Minute
	// usualQuiet exceeds the time for which the checkers let a requested lock stay free.
	usualQuiet = 15 * time.Second
)

// A cluster is the bed of lockd processes. It starts them and the clients, injects faults, lets
// the cluster recover, and then checks the clients' records and the nodes. Only clients is
// required.
type cluster struct {
	clients clients
	// prepare configures the nodes before they start.
	prepare func(ctx context.Context, t *trial) error
	// wholeLog keeps the nodes from compacting their logs every few seconds.
	wholeLog bool

	faults []string // the names of those that are injected without Options.Only; nil means all
	first  []string // the faults that begin the run, in this order
	pace   pace
	// disturb, if not nil, is called instead of injecting faults.
	disturb func(ctx context.Context, t *trial)
	// quiet is how long the clients continue after the cluster has recovered; 0 means usualQuiet.
	quiet time.Duration

	nodeSessions bool // see testbed.Trial
	longHolds    bool // see testbed.Trial
	// keepsTickets means that a lock can outlive the clients, which check that themselves.
	keepsTickets bool
}

// clients are the clients of a cluster.
type clients interface {
	// start starts them on nodes that are ready. They must outlast ctx, because only they can show
	// what the last fault has done. finish stops them and checks their records, like bed.run.
	start(ctx context.Context, t *trial) (finish func() (*jepsen.Result, error), err error)
}

// A pace says how faults follow each other. Its fields are those of testbed.Nemesis. The zero value
// means faults of 1 to 4 s, with up to 2 s between them.
type pace struct {
	faultMin, faultMax, pauseMax time.Duration
	single                       bool // also omits the final power failure, which is a fault of all nodes
}

// A trial is a run on a cluster.
type trial struct {
	*Run
	testbed.Trial
}

// clientsTime is the time limit for a client program. It only ends those that outlive the run.
func (t *trial) clientsTime() string { return (t.Time + 10*time.Minute).String() }

func (c cluster) check(o *Options) error {
	for _, name := range slices.Concat(c.faults, c.first) {
		if !slices.ContainsFunc(testbed.Faults(), func(f testbed.Fault) bool { return f.Name == name }) {
			return fmt.Errorf("no fault is called %q: fix the workload's definition", name)
		}
	}
	if o.Only == nil {
		return nil
	}
	if err := testbed.CheckSelection(o.Only, whyProxies(o) != nil); err != nil {
		return fmt.Errorf("%w: %w", ErrNoFault, err)
	}
	return nil
}

// whyProxies returns nil if the nodes get namespaces and disk images, and otherwise the reason.
func whyProxies(o *Options) error {
	if o.proxies {
		return testbed.ErrNeedsRoot
	}
	return needRoot.probe()
}

func (c cluster) run(ctx context.Context, r *Run) (*jepsen.Result, error) {
	t, err := c.newTrial(ctx, r)
	if err != nil {
		return nil, err
	}
	disturb := c.disturb
	if disturb == nil {
		faults, err := c.selectFaults(t)
		if err != nil {
			return nil, err
		}
		disturb = func(ctx context.Context, t *trial) { c.inject(ctx, t, faults) }
	}
	if err := t.startNodes(ctx); err != nil {
		return nil, err
	}
	finish, err := c.clients.start(ctx, t)
	if err != nil {
		return nil, err
	}
	disturb(ctx, t)
	r.Logf("the faults have ended; checking the cluster and the clients' records")
	t.Recover()
	wait.For(ctx, nil, cmp.Or(c.quiet, usualQuiet))
	result, err := finish()
	if err != nil {
		return nil, err
	}
	if result.Verdict != jepsen.Violated { // which is final, and can leave a lock behind for good
		t.CheckProgress(result.History(), result.Began)
		if !c.keepsTickets && (len(t.Doubts) == 0 || len(t.Leftovers) > 0) {
			found, _ := checker.LeftBehind(result.History(), t.Leftovers)
			reportLeftBehind(result, found)
		}
	}
	t.CheckNodes()
	t.report(result)
	return result, nil
}

// newTrial prepares nodes that are removed at the end of the run.
func (c cluster) newTrial(ctx context.Context, r *Run) (*trial, error) {
	newRig := testbed.New
	if why := whyProxies(&r.Options); why == nil {
		r.Fact("each node has its own network namespace and disk image")
	} else {
		newRig = testbed.NewRootless
		r.Fact("the nodes have proxies and plain directories, because %v", why)
		r.NotTried("real packet loss, and the loss of unsynced writes. " +
			"A kill does not test fsync, because the kernel keeps a dead process's writes.")
	}
	flags := testbed.ShortLog()
	if c.wholeLog {
		flags = nil
	}
	rig, err := newRig(r.Dir, r.Lockd, r.Nodes, flags...)
	if err != nil {
		return nil, err
	}
	r.Defer(rig.Close)
	if len(r.LogStores) > 0 {
		rig.UseLogStores(r.LogStores...)
	}
	t := &trial{r, testbed.Trial{Rig: rig, NodeSessions: c.nodeSessions, LongHolds: c.longHolds}}
	if c.prepare == nil {
		return t, nil
	}
	return t, c.prepare(ctx, t)
}

func (t *trial) startNodes(ctx context.Context) error {
	t.Logf("starting %d nodes, with their logs in %s", t.Nodes, t.Dir)
	ctx, done := context.WithTimeout(ctx, readyTimeout)
	defer done()
	if err := t.Rig.Bootstrap(ctx); err != nil {
		return fmt.Errorf("start the cluster, whose logs are in %s: %w", t.Dir, err)
	}
	return nil
}

// selectFaults returns the faults to inject, and reports those that are left out.
func (c cluster) selectFaults(t *trial) ([]testbed.Fault, error) {
	only := cmp.Or(t.Only, regexp.MustCompile(""))
	if t.Only != nil {
		t.NotTried(fmt.Sprintf("the faults that --only %q does not select", t.Only))
	} else if c.faults != nil {
		only = regexp.MustCompile("^(" + strings.Join(c.faults, "|") + ")$")
		t.NotTried(fmt.Sprintf("faults other than %s: --only . selects all", strings.Join(c.faults, ", ")))
	}
	faults, impossible, err := t.Rig.SelectFaults(only)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoFault, err)
	}
	for _, line := range impossible {
		t.NotTried(line)
	}
	return faults, nil
}

// inject injects faults for the time of the run, and then fails the power of all nodes.
func (c cluster) inject(ctx context.Context, t *trial, faults []testbed.Fault) {
	t.Logf("the workload %s runs for %v, under %s (seed %d)",
		t.name, t.Time, report.Plural(len(faults), "kind of fault", "kinds of fault"), t.Seed)
	// A minute has room for a fifth of all faults, so each workload starts with another fifth.
	row := max(0, slices.IndexFunc(Workloads(), func(w Workload) bool { return w.Name == t.name }))
	t.Inject(ctx, &testbed.Nemesis{
		Rig: t.Rig, Faults: faults, First: c.first, Skip: row * len(faults) / 5, Seed: t.Seed,
		FaultMin: c.pace.faultMin, FaultMax: cmp.Or(c.pace.faultMax, 4*time.Second),
		PauseMax: cmp.Or(c.pace.pauseMax, 2*time.Second), Single: c.pace.single,
		Log: func(text string) { t.Logf("%s", text) },
	}, t.Time)
	if t.Only == nil && !c.pace.single && whyProxies(&t.Options) == nil {
		t.Logf("       %s: all nodes", testbed.PowerFailure)
		t.FailPower()
	}
}

// report passes on what the checks of the nodes have found.
func (t *trial) report(result *jepsen.Result) {
	for _, text := range t.Violations {
		t.Violation("%s", text)
	}
	for _, text := range t.Doubts {
		t.Doubt("%s", text)
	}
	t.tested = t.Figures()
	t.tested.Add(&testbed.Figures{
		Operations: result.Operations, Searched: result.Searched, Shown: result.Shown,
		Witnessed: result.Witnessed, Expired: result.Expired,
	})
	for _, f := range t.tested.List() {
		t.Figure(f.What, f.Count)
	}
	t.draw(t.Draw)
}
