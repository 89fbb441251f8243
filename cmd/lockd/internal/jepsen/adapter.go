package jepsen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
	"github.com/lockd-io/lockd/jepsen/blackbox"
	"github.com/lockd-io/lockd/jepsen/driver"
	"github.com/lockd-io/lockd/jepsen/hosts"
)

const (
	adapterTTL     = 2 * time.Second // the shortest that etcd grants
	parallelTrials = 4               // they mostly wait
)

// An adapterResult is the output of lockd jepsen --client --json for an adapter.
type adapterResult struct {
	Verdict blackbox.Verdict  `json:"verdict"`
	Service string            `json:"service"`
	Seed    uint64            `json:"seed"`
	Trials  []blackbox.Result `json:"trials"`
}

// runAdapter tests an adapter's service under each selected fault.
func (f *jepsenFlags) runAdapter(ctx context.Context, flags *pflag.FlagSet, t blackbox.Trial, stdout io.Writer) error {
	faults, err := f.selectFaults(flags, t.Service)
	if err != nil {
		return err
	}
	t.TTL, t.Seed = adapterTTL, f.load.Seed
	if flags.Changed("ttl") {
		t.TTL = f.load.TTL
	}
	if !f.asJSON {
		fmt.Fprintf(stdout, "%s, TTL %v, seed %d. Each fault takes about %v.\n\n"+rowFormat, cli.Printable(t.Service.Name),
			t.TTL, t.Seed, 10*t.TTL, "FAULT", "VERDICT", "UPDATES", "LOST", "GAP", "OLD HOLDER NOTIFIED")
	}
	result := adapterResult{Service: t.Service.Name, Seed: t.Seed}
	err = f.runTrials(ctx, t, faults, func(r blackbox.Result) {
		result.Trials = append(result.Trials, r)
		if !f.asJSON {
			printTrial(stdout, r)
		}
	})
	if err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("--client: %w", err))
	}
	return f.reportTrials(stdout, result)
}

func (f *jepsenFlags) selectFaults(flags *pflag.FlagSet, s driver.Service) ([]blackbox.Fault, error) {
	if err := rejectFlags(flags, "an adapter", "time", "prefix", "endpoints"); err != nil {
		return nil, err
	}
	if err := hosts.Supported(); err != nil && s.Servers > 0 {
		return nil, cli.Error(cli.ExitFailure, fmt.Errorf("start the servers of %s: %w", cli.Printable(s.Name), err))
	}
	if entries, _ := os.ReadDir(f.out); len(entries) > 0 {
		return nil, cli.Usagef("--out %s: the directory is not empty", f.out)
	}
	only := regexp.MustCompile(f.only) // runClient has checked it
	var names []string
	faults := slices.DeleteFunc(blackbox.Faults(), func(fault blackbox.Fault) bool {
		names = append(names, fault.Name)
		return !only.MatchString(fault.Name)
	})
	if len(faults) == 0 {
		return nil, cli.Usagef("--only %s: matches none of %s", f.only, strings.Join(names, ", "))
	}
	return faults, nil
}

// runTrials runs a few trials at a time, and reports their results in the order of the faults. The
// first error stops all of them.
func (f *jepsenFlags) runTrials(ctx context.Context, t blackbox.Trial, faults []blackbox.Fault,
	report func(blackbox.Result)) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	results := make(chan chan blackbox.Result, len(faults))
	go func() {
		defer close(results)
		slots := make(chan struct{}, parallelTrials)
		for _, t.Fault = range faults {
			slots <- struct{}{}
			if ctx.Err() != nil {
				return
			}
			if f.out != "" {
				t.Dir = filepath.Join(f.out, t.Fault.Name)
			}
			result := make(chan blackbox.Result, 1)
			results <- result
			go func(t blackbox.Trial) {
				r, err := t.Run(ctx)
				if err != nil {
					abort(fmt.Errorf("%s: %w", t.Fault.Name, err))
				}
				<-slots
				result <- r
			}(t)
		}
	}()
	for result := range results {
		if r := <-result; ctx.Err() == nil {
			report(r)
		}
	}
	return context.Cause(ctx)
}

const rowFormat = "%-17s  %-18s  %7s  %5s  %6s  %s\n"

func printTrial(w io.Writer, r blackbox.Result) {
	if r.Verdict == blackbox.NotRun {
		fmt.Fprintf(w, "%-17s  %s: %s\n", r.Fault, r.Verdict, r.Reason)
		return
	}
	verdict := string(r.Verdict)
	if r.Fenced && (r.Verdict == blackbox.Broken || r.Verdict == blackbox.LateWrite) {
		verdict += ", fenced"
	}
	fmt.Fprintf(w, rowFormat, r.Fault, verdict, fmt.Sprint(r.Updates), fmt.Sprint(r.Lost),
		fmt.Sprintf("%.1f s", float64(r.GapMillis)/1000), r.Notice())
}

const lateWriteNote = `
A late write is not a bug in the lock: no lock with a TTL can stop an update that
has started. To prevent it, make the resource check fencing tokens.
`

// reportTrials prints the timelines and the worst verdict. It returns an error if the service is
// broken or stalled, or if nothing was tested.
func (f *jepsenFlags) reportTrials(w io.Writer, result adapterResult) (err error) {
	counts := map[blackbox.Verdict]int{}
	for _, r := range result.Trials {
		counts[r.Verdict]++
		if !f.asJSON && r.Reason != "" && r.Verdict != blackbox.NotRun {
			fmt.Fprintf(w, "\n%s\n", strings.Join(append([]string{r.Fault + ": " + r.Reason}, r.Timeline...), "\n  "))
		}
	}
	if !f.asJSON && counts[blackbox.LateWrite] > 0 {
		fmt.Fprint(w, lateWriteNote)
	}
	var summary []string
	for _, v := range blackbox.Verdicts() {
		if counts[v] > 0 {
			result.Verdict = cmp.Or(result.Verdict, v)
			summary = append(summary, fmt.Sprint(counts[v], " ", v))
		}
	}
	if f.asJSON {
		err = json.NewEncoder(w).Encode(result)
	} else {
		_, err = fmt.Fprintf(w, "\n%s: %s\n", result.Verdict, strings.Join(summary, ", "))
	}
	if err == nil && result.Verdict != blackbox.Held && result.Verdict != blackbox.LateWrite {
		return cli.Error(cli.ExitFailure, errors.New("the service did not pass: "+string(result.Verdict)))
	}
	return err
}
