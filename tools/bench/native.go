package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
)

// A benchResult is the output of lockd bench, and the CPU time of that process in seconds.
type benchResult struct {
	loadgen.Summary
	cpuTime float64
}

// runBench runs the bench subcommand of a lockd binary, without a warm-up unless flags ask for one.
func runBench(ctx context.Context, lockd string, duration time.Duration, flags ...string) (r benchResult, err error) {
	args := append([]string{"bench", "--json", "--warmup", "0s", "--duration", duration.String()}, flags...)
	command := exec.CommandContext(ctx, lockd, args...)
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	if err == nil && (r.Errors > 0 || r.Cycles == 0) {
		err = fmt.Errorf("%d cycles and %d errors: %s", r.Cycles, r.Errors, r.FirstError)
	}
	if err != nil {
		return r, fmt.Errorf("lockd bench %s: %w %s", strings.Join(flags, " "), err, &stderr)
	}
	r.cpuTime = (command.ProcessState.UserTime() + command.ProcessState.SystemTime()).Seconds()
	return r, nil
}
