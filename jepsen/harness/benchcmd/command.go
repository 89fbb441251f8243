package benchcmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// openTimeout is how long to look for a node with a leader.
const openTimeout = 30 * time.Second

type benchFlags struct {
	cli.Service
	clients   []int
	processes int
	plan      plan
	asJSON    bool
	profile   string
	worker    bool // this process was started by a bench
}

func Command() *cobra.Command {
	var f benchFlags
	command := &cobra.Command{
		Use:   "bench",
		Short: "Measure how fast locks are",
		Long: `bench acquires and releases locks as fast as it can, and shows the cycles (an acquire
and its release) per second and their latencies. A client is a goroutine that does one
cycle after the other; the clients of a stream share a session and a connection. Each
client has its own lock. With --contended all use the same one; the cycles per second
are then hand-overs per second.

A cycle counts if its acquire and its release ended within --duration. The error of P50
and P99 is at most 1 %; measuring adds about 0.15 microseconds to a cycle. (With
--json, times are in milliseconds.) GAP is the longest time in which no cycle ended.
FAIRNESS is the highest number of cycles of a client, divided by the lowest.

bench also checks that tokens increase and that no lock is held twice. If not, it says
so and exits with 1. Ctrl-C prints the results so far and exits with 130.`,
		Example: `  lockd bench
  lockd bench --clients 1,16,64,256,1024 --duration 5s --json
  lockd bench --contended --clients 16
  lockd bench --clients 1024 --processes 2     # when one process is too slow
  lockd bench --backend local:///run/locks --clients 1    # this machine, without a server`,
		RunE: func(command *cobra.Command, _ []string) error {
			if f.worker {
				return f.work(command)
			}
			return cli.WithExitCode(f.run(command.Context(), command.OutOrStdout(), command.ErrOrStderr()))
		},
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.IntSliceVar(&f.clients, "clients", []int{64}, "measure with `N,...` clients, and print a row for each")
	flags.IntVar(&f.plan.Streams, "streams", 0, "sessions that the clients share, each with a connection (default: one per 512 clients)")
	flags.IntVar(&f.processes, "processes", 1, "number of processes among which to divide clients and streams")
	flags.BoolVar(&f.plan.Contended, "contended", false, "all clients use the same lock")
	flags.DurationVar(&f.plan.Duration, "duration", 10*time.Second, "how long to measure")
	flags.DurationVar(&f.plan.Warmup, "warmup", time.Second, "how long to run before measuring")
	flags.StringVar(&f.plan.Prefix, "prefix", "", "prefix of the lock names (default: bench/ and a random word)")
	flags.BoolVar(&f.asJSON, "json", false, "one JSON object per row")
	flags.StringVar(&f.profile, "cpuprofile", "", "write a CPU profile of the clients to `FILE`; needs --processes 1")
	f.AddFlags(command)
	flags.BoolVar(&f.worker, "worker", false, "")
	_ = flags.MarkHidden("worker") // there is such a flag
	return command
}

func (f *benchFlags) check() error {
	if f.plan.Prefix == "" {
		f.plan.Prefix = "bench/" + strings.ToLower(rand.Text()[:8]) + "/"
	}
	if len(f.clients) == 0 {
		return cli.Usagef("--clients: must have at least one number")
	}
	if f.profile != "" && f.processes > 1 {
		return cli.Usagef("--cpuprofile needs --processes 1, not %d", f.processes)
	}
	for _, n := range f.clients {
		p := f.plan
		p.Clients = n
		if err := p.Check(); err != nil {
			return cli.Usagef("%w", err)
		}
		if _, err := p.Split(f.processes); err != nil {
			return cli.Usagef("%w", err)
		}
	}
	return nil
}

// run measures one row after the other.
func (f *benchFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	if err := f.check(); err != nil {
		return err
	}
	if err := f.CheckReachable(ctx); err != nil {
		return err
	}
	ctx, came := cli.Interruptible(ctx)
	stop, err := profileTo(f.profile)
	if err != nil {
		return err
	}
	defer stop()
	print := printRow
	if f.asJSON {
		print = func(w io.Writer, r row) { _ = json.NewEncoder(w).Encode(r) }
	} else {
		printHead(stdout)
	}
	for _, n := range f.clients {
		m, err := f.measure(ctx, n, stderr)
		if sig := came(); sig != nil && err != nil {
			return cli.SignalError(sig, false)
		}
		if err != nil {
			return err
		}
		row := m.Row()
		print(stdout, row)
		if row.Errors > 0 && !f.asJSON {
			fmt.Fprintf(stderr, "lockd: %d errors; the first: %s\n", row.Errors, row.FirstError)
		}
		if m.Violation != "" {
			return cli.Error(cli.ExitFailure, fmt.Errorf("%s violates its guarantees: %s", f, m.Violation))
		}
		if sig := came(); sig != nil {
			return cli.SignalError(sig, false)
		}
	}
	return nil
}

func (f *benchFlags) measure(ctx context.Context, clients int, stderr io.Writer) (measurement, error) {
	p := f.plan
	p.Clients = clients
	defer progress(ctx, stderr, p)()
	if f.processes > 1 {
		return f.measureInProcesses(ctx, p, stderr)
	}
	within, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	b, err := openBench(within, p, f.dial(within))
	if err != nil {
		return measurement{}, err
	}
	return b.run(ctx, time.Now())
}

func (f *benchFlags) dial(ctx context.Context) func() (backend.Backend, error) {
	return func() (backend.Backend, error) { return f.Open(ctx) }
}

func profileTo(path string) (stop func(), err error) {
	if path == "" {
		return func() {}, nil
	}
	file, err := os.Create(path)
	if err != nil {
		return nil, cli.Usagef("--cpuprofile: %w", err)
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return func() {
		pprof.StopCPUProfile()
		_ = file.Close()
	}, nil
}
