package benchcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func (f *benchFlags) measureInProcesses(ctx context.Context, p plan, stderr io.Writer) (_ measurement, err error) {
	plans, err := p.Split(f.processes)
	if err != nil {
		return measurement{}, cli.Usagef("%w", err)
	}
	var workers []worker
	defer func() {
		for _, w := range workers {
			_ = w.In.Close() // this ends the process
			err = errors.Join(err, w.process.Wait())
		}
	}()
	for range plans {
		w, err := f.start(stderr)
		if err != nil {
			return measurement{}, err
		}
		workers = append(workers, w)
	}
	return runInWorkers(ctx, plans, workers)
}

func (f *benchFlags) start(stderr io.Writer) (worker, error) {
	path, err := os.Executable()
	if err != nil {
		return worker{}, err
	}
	c := exec.Command(path, "bench", "--worker")
	c.Args[0] = os.Args[0]
	c.Stderr = cli.Direct(stderr)
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LOCKD_") })
	c.Env = append(c.Env, f.Variables()...)
	in, err := c.StdinPipe()
	if err != nil {
		return worker{}, err
	}
	out, err := c.StdoutPipe()
	if err != nil {
		return worker{}, err
	}
	return worker{in, out, c}, c.Start()
}

// work is the main function of a worker. It ignores Ctrl-C, which goes to the whole process
// group: the process that has started it ends it by closing its input.
func (f *benchFlags) work(command *cobra.Command) error {
	signal.Ignore(os.Interrupt, syscall.SIGHUP)
	err := work(command.Context(), command.InOrStdin(), command.OutOrStdout(), f.dial(command.Context()))
	if err != nil {
		return cli.Error(cli.ExitFailure, nil) // the process that has started it prints the error
	}
	return nil
}

// startDelay is enough to tell all processes the start time before it comes.
const startDelay = 100 * time.Millisecond

// A worker is a process that runs work, with its input and output.
type worker struct {
	In      io.WriteCloser
	Out     io.Reader
	process *exec.Cmd // nil in tests
}

// runInWorkers runs one plan in each worker, all from the same time on, and merges their
// measurements as they come. When ctx ends, or one fails or finds a violation, it ends the run of all
// by closing every In, and returns what was measured so far, or the first error.
func runInWorkers(ctx context.Context, plans []plan, workers []worker) (measurement, error) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	context.AfterFunc(ctx, func() {
		for _, w := range workers {
			_ = w.In.Close() // later writes to it fail
		}
	})
	var opening sync.WaitGroup
	opening.Add(len(workers))
	start := sync.OnceValue(func() time.Time {
		opening.Wait()
		return time.Now().Add(startDelay).Round(0) // wall clock time, which is the same in all processes
	})
	var mu sync.Mutex // guards the two below
	var all *measurement
	var failed error
	var running sync.WaitGroup
	for i, w := range workers {
		running.Go(func() {
			m, err := w.run(plans[i], sync.OnceFunc(opening.Done), start)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil && failed == nil:
				failed = fmt.Errorf("bench: process %d: %w", i+1, err)
			case err != nil:
			case all == nil:
				all = m
			default:
				all.Merge(m)
			}
			if failed != nil || all.Violation != "" {
				end()
			}
		})
	}
	running.Wait()
	if failed != nil {
		return measurement{}, failed
	}
	return *all, nil
}

// run has the worker run a plan. It calls opened when the worker is ready or has failed, and start for when to begin.
func (w worker) run(p plan, opened func(), start func() time.Time) (*measurement, error) {
	defer opened()
	in, out := json.NewEncoder(w.In), json.NewDecoder(w.Out)
	if err := in.Encode(p); err != nil {
		return nil, err
	}
	if _, err := nextReport(out); err != nil {
		return nil, err
	}
	opened()
	_ = in.Encode(start()) // the report has the error
	return nextReport(out)
}

func nextReport(out *json.Decoder) (*measurement, error) {
	var r report
	switch err := out.Decode(&r); {
	case errors.Is(err, io.EOF):
		return nil, errors.New("it ended before its measurement")
	case err != nil:
		return nil, err
	case r.Error != "":
		return nil, errors.New(r.Error)
	}
	return r.Measurement, nil
}

// A report is what a worker sends: an empty one when it is ready, then its measurement; or,
// instead of either, an error.
type report struct {
	Measurement *measurement `json:",omitempty"`
	Error       string       `json:",omitempty"`
}

// work runs one part of a bench. It reads a plan, opens a bench, reports that it is ready,
// reads the start time, runs, and writes the measurement. The run ends when in ends, so a
// worker does not outlive the process that has started it.
//
// The error was written to out, too. A goroutine reads in until it ends.
func work(ctx context.Context, in io.Reader, out io.Writer, dial func() (backend.Backend, error)) error {
	encode := json.NewEncoder(out)
	m, err := measurePart(ctx, encode, json.NewDecoder(in), dial)
	if err != nil {
		return errors.Join(err, encode.Encode(report{Error: err.Error()}))
	}
	return encode.Encode(report{Measurement: &m})
}

func measurePart(ctx context.Context, out *json.Encoder, in *json.Decoder, dial func() (backend.Backend, error)) (measurement, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var p plan
	if err := in.Decode(&p); err != nil {
		return measurement{}, err
	}
	starts := make(chan time.Time, 1)
	go func() {
		defer cancel()
		var start time.Time
		_ = in.Decode(&start) // an error means that in has ended, and so will the run
		starts <- start
		_ = in.Decode(&start) // nothing comes any more
	}()
	b, err := openBench(ctx, p, dial)
	if err != nil {
		return measurement{}, err
	}
	if err := out.Encode(report{}); err != nil {
		return measurement{}, errors.Join(err, b.close(ctx))
	}
	return b.run(ctx, <-starts)
}
