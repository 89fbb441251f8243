// Command bench runs the benchmarks that need no third-party Go lock library:
//
//	bench before    this tree against an earlier commit; fails on a regression
//	bench cached    cached locks against ordinary ones
//	bench etcd      lockd against etcd, and lockapi/etcd against etcd's own client
//	bench network   a leader whose network degrades (needs root)
//	bench python    the Python client against redis-py's Lock
//	bench redis     lockd's Redis port against redis-server
//	bench secure    the cost of TLS and of a policy
//	bench sessions  the cost of idle sessions
//	bench sites     clusters that span sites (needs root)
//
// `make bench` runs the first. For the others, run `make build` and `go run ./tools/bench NAME`.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/plumbing/loadgen"
	"github.com/lockd-io/lockd/test/kit/bench"
)

func main() {
	programs := map[string]bench.Program{
		"before": before, "cached": cached, "etcd": etcd, "network": network, "python": python, "redis": redis,
		"secure": secure, "sessions": sessions, "sites": sites, "hold-sessions": holdSessions,
	}
	if len(os.Args) < 2 || programs[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: bench before|cached|etcd|network|python|redis|secure|sessions|sites [FLAG...]")
		os.Exit(2)
	}
	bench.Main(programs[os.Args[1]], os.Args[2:])
}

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
