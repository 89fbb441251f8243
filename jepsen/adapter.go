package jepsen

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/netns"
)

const (
	adapterTTL     = 2 * time.Second // the shortest that etcd grants
	parallelTrials = 4               // they mostly wait
)

// A Trial is the outcome of one fault: its Fault and Verdict, and for a violation the Reason and a
// Timeline. docs/reference/jepsen-adapters.md explains the figures.
type Trial = blackbox.Result

// LateWrite is the Reason of a Trial that passed although an update outlasted its lock, which only
// fencing can prevent.
const LateWrite = blackbox.LateWrite

// ErrNotAdapter means that a program describes no service. It might be a driver for
// lockd-jepsen client.
var ErrNotAdapter = errors.New(`the program describes no "service"`)

// An Adapter tests any lock service under faults, through a program that wraps the service's client
// and says how to start its servers. docs/reference/jepsen-adapters.md specifies such programs.
type Adapter struct {
	TTL  time.Duration  // of the lock, initially 2 s; each fault takes about ten TTLs
	Seed uint64         // determines the durations of faults and holds
	Only *regexp.Regexp // selects faults by name; nil selects all
	Dir  string         // keeps the logs; "" discards them

	program clientdriver.Options
	service clientdriver.Service
}

// An AdapterResult has one trial per fault. As JSON, it is the output of lockd-jepsen adapter.
type AdapterResult struct {
	Verdict Verdict `json:"verdict"` // the worst of the trials
	Service string  `json:"service"`
	Seed    uint64  `json:"seed"`
	Trials  []Trial `json:"trials"`
}

// NewAdapter runs a program once, to ask for its service. If it has none, the error is
// ErrNotAdapter.
func NewAdapter(ctx context.Context, command ...string) (*Adapter, error) {
	program := clientdriver.Options{Command: command}
	service, err := blackbox.Describe(ctx, program)
	if err != nil {
		return nil, err
	}
	if service == nil {
		return nil, ErrNotAdapter
	}
	return &Adapter{TTL: adapterTTL, program: program, service: *service}, nil
}

// Service returns the name of the adapter's service.
func (a *Adapter) Service() string { return a.service.Name }

// Supported returns an error if the service has servers, and this is not Linux or not root.
func (a *Adapter) Supported() error {
	if a.service.Servers == 0 {
		return nil
	}
	return netns.Supported()
}

// Faults returns the names of an Adapter's faults that only selects, or all names if it is nil.
func Faults(only *regexp.Regexp) (names []string) {
	for _, f := range selectFaults(only) {
		names = append(names, f.Name)
	}
	return names
}

func selectFaults(only *regexp.Regexp) []blackbox.Fault {
	return slices.DeleteFunc(blackbox.Faults(), func(f blackbox.Fault) bool {
		return only != nil && !only.MatchString(f.Name)
	})
}

// Run tests the service under each selected fault, and passes each trial to progress unless that is
// nil. An error means that there is no verdict. In either case, only the logs remain, and any
// daemon that a client without a host of its own has detached from its process group.
func (a *Adapter) Run(ctx context.Context, progress func(Trial)) (AdapterResult, error) {
	result := AdapterResult{Service: a.Service(), Seed: a.Seed}
	var verdicts []Verdict
	err := a.runTrials(ctx, func(t Trial) {
		result.Trials = append(result.Trials, t)
		verdicts = append(verdicts, t.Verdict)
		if progress != nil {
			progress(t)
		}
	})
	if err != nil {
		return AdapterResult{}, err
	}
	result.Verdict = verdict.Worst(verdicts...)
	return result, nil
}

// runTrials runs a few trials at a time, and reports their results in the order of the faults. The
// first error stops all of them.
func (a *Adapter) runTrials(ctx context.Context, report func(Trial)) error {
	t := blackbox.Trial{Program: a.program, Service: a.service, TTL: a.TTL, Seed: a.Seed}
	faults := selectFaults(a.Only)
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	results := make(chan chan Trial, len(faults))
	go func() {
		defer close(results)
		slots := make(chan struct{}, parallelTrials)
		for _, t.Fault = range faults {
			slots <- struct{}{}
			if ctx.Err() != nil {
				return
			}
			if a.Dir != "" {
				t.Dir = filepath.Join(a.Dir, t.Fault.Name)
			}
			result := make(chan Trial, 1)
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
