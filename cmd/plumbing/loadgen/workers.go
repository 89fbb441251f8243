package loadgen

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// startDelay is long enough for every worker to learn the start time before it arrives.
const startDelay = 100 * time.Millisecond

// A Worker is the standard input and output of a process that runs [Work].
type Worker struct {
	In  io.WriteCloser
	Out io.Reader
}

// A workerMessage is what a worker sends: an empty one when it is ready, then one with its result.
// An error can replace either.
type workerMessage struct {
	Result *Result `json:",omitempty"`
	Error  string  `json:",omitempty"`
}

// RunInWorkers runs one plan per worker, all starting together, and merges the results. When ctx
// ends, or a worker fails or finds a violation, it stops all workers by closing their input and
// returns the results so far, or the first error.
func RunInWorkers(ctx context.Context, plans []Plan, workers []Worker) (Result, error) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	context.AfterFunc(ctx, func() {
		for _, w := range workers {
			_ = w.In.Close() // later writes fail
		}
	})
	var opening sync.WaitGroup
	opening.Add(len(workers))
	start := sync.OnceValue(func() time.Time {
		opening.Wait()
		return time.Now().Add(startDelay).Round(0) // wall-clock time, which all processes share
	})
	var mu sync.Mutex // guards all and failed
	var all *Result
	var failed error
	var running sync.WaitGroup
	for i, w := range workers {
		running.Go(func() {
			r, err := w.run(plans[i], sync.OnceFunc(opening.Done), start)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil && failed == nil:
				failed = fmt.Errorf("bench: process %d: %w", i+1, err)
			case err != nil:
			case all == nil:
				all = r
			default:
				all.merge(r)
			}
			if failed != nil || all.Violation != "" {
				end()
			}
		})
	}
	running.Wait()
	if failed != nil {
		return Result{}, failed
	}
	return *all, nil
}

// run sends p to the worker and calls opened once the worker is ready or has failed.
func (w Worker) run(p Plan, opened func(), start func() time.Time) (*Result, error) {
	defer opened()
	in, out := json.NewEncoder(w.In), json.NewDecoder(w.Out)
	if err := in.Encode(p); err != nil {
		return nil, err
	}
	if _, err := nextMessage(out); err != nil {
		return nil, err
	}
	opened()
	_ = in.Encode(start()) // a failure shows up in its message
	return nextMessage(out)
}

func nextMessage(out *json.Decoder) (*Result, error) {
	var r workerMessage
	switch err := out.Decode(&r); {
	case errors.Is(err, io.EOF):
		return nil, errors.New("exited without a result")
	case err != nil:
		return nil, err
	case r.Error != "":
		return nil, errors.New(r.Error)
	}
	return r.Result, nil
}

// Work is the worker's side of [RunInWorkers]. It reads a plan, opens it, reports that it is
// ready, reads the start time, runs, and writes the result or the error. A goroutine reads in
// until EOF and then ends the run, so a worker does not outlive its parent.
func Work(ctx context.Context, in io.Reader, out io.Writer, dial Dial) error {
	encode := json.NewEncoder(out)
	r, err := runPart(ctx, encode, json.NewDecoder(in), dial)
	if err != nil {
		return errors.Join(err, encode.Encode(workerMessage{Error: err.Error()}))
	}
	return encode.Encode(workerMessage{Result: &r})
}

func runPart(ctx context.Context, out *json.Encoder, in *json.Decoder, dial Dial) (Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var p Plan
	if err := in.Decode(&p); err != nil {
		return Result{}, err
	}
	starts := make(chan time.Time, 1)
	go func() {
		defer cancel()
		var start time.Time
		_ = in.Decode(&start) // an error means EOF, which ends the run
		starts <- start
		_ = in.Decode(&start) // blocks until EOF
	}()
	g, err := Open(ctx, p, dial)
	if err != nil {
		return Result{}, err
	}
	if err := out.Encode(workerMessage{}); err != nil {
		return Result{}, errors.Join(err, g.close(ctx))
	}
	return g.Run(ctx, <-starts)
}
