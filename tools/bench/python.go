package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

//go:embed python.py
var pythonWorkload string

// A pythonBench runs python.py.
type pythonBench struct {
	*bench.Env
	interpreter string
	source      string // the directory that contains the package lockd
}

// A pythonResult is the output of python.py.
type pythonResult struct {
	Cycles   []float64 // by thread
	Handoffs float64   // grants to a thread other than the previous holder
}

// python compares the Python client on three nodes with redis-py's Lock on one redis-server that
// fsyncs every write.
func python(ctx context.Context, e *bench.Env) error {
	b := &pythonBench{Env: e}
	e.Flags.StringVar(&b.interpreter, "python", "/usr/bin/python3", "`path` of a Python that has redis-py")
	e.Flags.StringVar(&b.source, "source", "clients/python/src", "`directory` of the Python client")
	if err := e.Parse(3*time.Second, "tables: cycles, handoffs"); err != nil {
		return err
	}
	versions, err := b.run(ctx,
		`import platform, redis; print(f"Python {platform.python_version()}, redis-py {redis.__version__}")`)
	if err != nil {
		return fmt.Errorf("%w(.ci/deps clients installs redis-py)", err)
	}
	fmt.Printf("%s\n", versions)
	return e.Print(ctx,
		bench.Table{Name: "cycles", Columns: []bench.Column{{Name: "cycles/s", Ratio: true}}, Cases: b.uncontended},
		bench.Table{Name: "handoffs", Cases: b.contended, Columns: []bench.Column{
			{Name: "cycles/s", Ratio: true}, {Name: "handoffs/s", Ratio: true}, {Name: "fairness (fewest/most)"},
		}})
}

// start starts both services, whose data is on the same disk, and returns their endpoints.
func (b *pythonBench) start(ctx context.Context) (lockd, redis string, err error) {
	nodes, err := b.Start(ctx, bench.Lockd(b.Lockd, nil))
	if err != nil {
		return "", "", err
	}
	server, err := b.Start(ctx, bench.DurableRedis())
	return nodes.Endpoints(), server.Endpoints(), err
}

func (b *pythonBench) uncontended(ctx context.Context) (cases []bench.Case, err error) {
	lockd, redis, err := b.start(ctx)
	for _, c := range []struct {
		name    string
		threads int
	}{{"1 thread", 1}, {"16 threads, a name each", 16}} {
		cases = append(cases, bench.Case{Name: c.name, Contenders: []bench.Contender{
			b.contender("lockd", c.threads, c.threads, "lockd", lockd),
			b.contender("redis-py", c.threads, c.threads, "redis-py", redis),
		}})
	}
	return cases, err
}

// contended also runs redis-py with a short sleep. It polls, so with its default a thread that
// releases the lock usually takes it again before another wakes up.
func (b *pythonBench) contended(ctx context.Context) ([]bench.Case, error) {
	lockd, redis, err := b.start(ctx)
	return []bench.Case{{Name: "16 threads, one name", Contenders: []bench.Contender{
		b.contender("lockd", 16, 1, "lockd", lockd),
		b.contender("redis-py, sleep=0.1 (default)", 16, 1, "redis-py", redis),
		b.contender("redis-py, sleep=0.001", 16, 1, "redis-py", redis, "--sleep", "0.001"),
	}}}, err
}

// contender measures cycles per second, handoffs per second, and fairness from 0 to 1.
func (b *pythonBench) contender(name string, threads, names int, args ...string) bench.Contender {
	args = append(args, "--threads", strconv.Itoa(threads), "--names", strconv.Itoa(names),
		"--seconds", fmt.Sprint(b.Duration.Seconds()))
	return bench.Contender{Name: name, Measure: func(ctx context.Context) ([]float64, error) {
		out, err := b.run(ctx, pythonWorkload, args...)
		if err != nil {
			return nil, err
		}
		var r pythonResult
		if err := json.Unmarshal(out, &r); err != nil {
			return nil, err
		}
		var cycles float64
		for _, n := range r.Cycles {
			cycles += n
		}
		seconds := b.Duration.Seconds()
		return []float64{cycles / seconds, r.Handoffs / seconds, slices.Min(r.Cycles) / slices.Max(r.Cycles)}, nil
	}}
}

// run runs a Python program, and returns its output.
func (b *pythonBench) run(ctx context.Context, program string, args ...string) ([]byte, error) {
	command := exec.CommandContext(ctx, b.interpreter, append([]string{"-B", "-c", program}, args...)...)
	command.Env = append(os.Environ(), "PYTHONPATH="+b.source, "LOCKD_CONFIG="+os.DevNull)
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", b.interpreter, err, &stderr)
	}
	return out, nil
}
