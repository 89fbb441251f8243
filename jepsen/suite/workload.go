//go:build linux

package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// Reasons for which a workload does not start.
var (
	// ErrUnmetNeed means that the host lacks something. The error says how to get it.
	ErrUnmetNeed = errors.New("needs what this host lacks")
	// ErrNoFault means that Options.Only selects no fault that the workload can inject here.
	ErrNoFault = errors.New("no fault to inject")
)

// A Workload is one test: clients, the service that they use, and the faults that they meet.
type Workload struct {
	Name    string
	Summary string
	Needs   []Need
	bed     bed
}

// A bed runs a workload's service and clients.
type bed interface {
	// check rejects options that cannot work, before anything starts.
	check(o *Options) error
	// run returns the verdict on the clients' records, with Began set to their time 0. It reports
	// all else through r. If ctx ends, it heals its faults and checks the records so far.
	run(ctx context.Context, r *Run) (*jepsen.Result, error)
}

// Options configure a run. Time, Seed, Nodes and Lockd are required.
type Options struct {
	Time      time.Duration  // how long faults are injected
	Seed      uint64         // determines the faults and operations, but not their timing
	Only      *regexp.Regexp // selects faults by name; nil means the workload's own
	Nodes     int            // at least 3
	LogStores []string       // the nodes get these in turn; nil means lockd's default
	Full      bool           // the run is part of a full one, which has minimums: see CheckFull
	Log       func(string)   // if not nil, is called for each fault and each step

	Lockd, Jepsen string // paths of the programs lockd and lockd-jepsen
	// Replace maps a package or directory of the source tree to the program or directory that is
	// used instead, such as one with a planted bug.
	Replace map[string]string

	proxies    bool          // do not use namespaces, even as root
	searchTime time.Duration // see searchLimit
}

// searchLimit returns the time limit of the linearizability search in each group of names.
func (o *Options) searchLimit() time.Duration { return cmp.Or(o.searchTime, 2*time.Minute) }

// An Outcome is the result of a workload. As JSON, it is a line of lockd-jepsen run --json.
type Outcome struct {
	Workload string `json:"workload"`
	*jepsen.Result
	Command string `json:"command,omitempty"` // repeats the run
	Report  string `json:"report,omitempty"`  // the path of report.html

	tested testbed.Figures // zero without a cluster
}

// Check returns an error if the workload cannot run on this host with these options. That is
// ErrUnmetNeed or ErrNoFault. Check leaves nothing behind.
func (w Workload) Check(o Options) error {
	var unmet []error
	for _, need := range w.Needs {
		unmet = append(unmet, need.Check())
	}
	err := errors.Join(unmet...)
	if err != nil {
		return fmt.Errorf("the workload %s %w:\n%w", w.Name, ErrUnmetNeed, err)
	}
	if err := w.bed.check(&o); err != nil {
		return fmt.Errorf("the workload %s: %w", w.Name, err)
	}
	return nil
}

// Run runs the workload, and writes its report, records and logs to dir, which must be empty or
// not exist. If ctx ends, Run heals the faults and checks the records so far.
//
// The outcome is nil if there is no verdict. An error alongside an outcome is from saving it, or
// from the cleanup. When Run returns, its processes have exited and only dir remains.
func (w Workload) Run(ctx context.Context, o Options, dir string) (_ *Outcome, err error) {
	if err := w.Check(o); err != nil {
		return nil, err
	}
	r, err := newRun(w.Name, o, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	result, err := w.bed.run(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("the workload %s: %w", w.Name, err)
	}
	if ctx.Err() != nil {
		r.NotTried(fmt.Sprintf("the rest of %v, because the run was interrupted", o.Time))
	}
	r.conclude(result)
	outcome := &Outcome{Workload: w.Name, Result: result, Command: r.command, tested: r.tested}
	if err := result.Save(r.Dir); err != nil {
		return outcome, fmt.Errorf("save the report: %w", err)
	}
	outcome.Report = filepath.Join(dir, "report.html")
	return outcome, nil
}

func newRun(name string, o Options, dir string) (_ *Run, err error) {
	r := &Run{Options: o, name: name, command: o.command(name)}
	if r.Dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(r.Dir, 0o700); err != nil {
		return nil, err
	}
	if r.Scratch, err = os.MkdirTemp("", "run-"); err != nil {
		return nil, err
	}
	r.Defer(func() error { return os.RemoveAll(r.Scratch) })
	return r, nil
}

// command returns the shell command that runs a workload with these options.
func (o *Options) command(workload string) string {
	text := fmt.Sprintf("lockd-jepsen run --workload %s --seed %d --time %v --nodes %d",
		workload, o.Seed, o.Time, o.Nodes)
	if o.Only != nil {
		text += " --only '" + strings.ReplaceAll(o.Only.String(), "'", `'\''`) + "'"
	}
	if len(o.LogStores) > 0 {
		text += " --log-store " + strings.Join(o.LogStores, ",")
	}
	return text
}
