package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// waiting measures what waiters cost on local:// and redis://, in this tree and an earlier commit.
func waiting(ctx context.Context, e *bench.Env) error {
	commit := e.Flags.String("before", "HEAD", "the earlier `commit`")
	waiters := e.Flags.Int("waiters", 100, "number of processes that wait for a host-local lock")
	if err := e.Parse(2*time.Second, "tables: local, redis"); err != nil {
		return err
	}
	earlier, now, err := bothBuilds(ctx, e, *commit)
	if err != nil {
		return err
	}
	return e.Print(ctx, localWaitersTable(e, *waiters, now, earlier), redisWaitersTable(e, now, earlier))
}

// localWaitersTable runs queueWaiters on the host and, like a container, in a PID namespace.
func localWaitersTable(e *bench.Env, waiters int, now, earlier *build) bench.Table {
	cases := func(ctx context.Context) ([]bench.Case, error) {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		queue := func(name, lockd string, wrapper ...string) bench.Contender {
			command := slices.Concat(wrapper, []string{self, "queue-waiters",
				"-lockd", lockd, "-waiters", fmt.Sprint(waiters), "-time", e.Duration.String()})
			return bench.Contender{Name: name, Measure: func(ctx context.Context) (figures []float64, _ error) {
				// Killing the child would leave its directory behind.
				out, err := outputOf(context.WithoutCancel(ctx), command[0], command[1:]...)
				if err == nil {
					err = json.Unmarshal([]byte(out), &figures)
				}
				return figures, cmp.Or(ctx.Err(), err)
			}}
		}
		all := []bench.Case{{Name: "on the host", Contenders: []bench.Contender{
			queue(now.name, now.binary), queue(earlier.name, earlier.binary), queue("flock(1)", ""),
		}}}
		unshare := []string{"unshare", "--map-current-user", "--pid", "--fork", "--mount-proc"}
		if _, err := outputOf(ctx, unshare[0], append(unshare[1:], "true")...); err != nil {
			fmt.Printf("Not measured in a PID namespace: %v\n\n", err)
			return all, nil
		}
		return append(all, bench.Case{Name: "in a PID namespace", Contenders: []bench.Contender{
			queue(now.name, now.binary, unshare...), queue(earlier.name, earlier.binary, unshare...),
		}}), nil
	}
	columns := []bench.Column{{Name: "cores", Ratio: true}, {Name: "until all have run, s", Ratio: true}}
	return bench.Table{Name: "local", Title: fmt.Sprint(waiters, " waiting processes"), Columns: columns, Cases: cases}
}

// redisWaitersTable spreads goroutines over four clients. The longest acquire omits those that
// outlast the run, so the table also has the cycles of the goroutine that completed the fewest.
func redisWaitersTable(e *bench.Env, now, earlier *build) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		// Without that file, the URL would need ephemeral=true, which an earlier commit can reject.
		server, err := e.Start(ctx, bench.Redis("--appendonly", "yes", "--appendfsync", "no"))
		if err == nil { // a new server grants nothing at first
			url := "redis://" + server.Endpoints()
			err = exec.CommandContext(ctx, now.binary, "run", "--backend", url, "first", "--", "true").Run()
		}
		add := func(name string, flags ...string) {
			flags = append(flags, "--streams", "4", "--backend", "redis://"+server.Endpoints())
			t := trial{measure: func(ctx context.Context, b *build) ([]float64, error) {
				r, err := runBench(ctx, b.binary, b.Duration, flags...)
				cpuTime := r.cpuTime * 1e6 / float64(r.Cycles)
				return []float64{r.CyclesPerSecond, r.Acquire.Max, cpuTime, float64(r.Fairness.Fewest)}, err
			}}
			all = append(all, bench.Case{Name: name, Contenders: []bench.Contender{t.on(now), t.on(earlier)}})
		}
		add("1 goroutine", "--clients", "1")
		add("16, a name each", "--clients", "16")
		add("16, one name", "--clients", "16", "--contended")
		add("1,024, one name", "--clients", "1024", "--contended")
		return all, err
	}
	columns := []bench.Column{
		{Name: "cycles/s", Ratio: true}, {Name: "longest acquire, ms", Ratio: true},
		{Name: "client CPU/cycle, us", Ratio: true}, {Name: "fewest cycles"},
	}
	return bench.Table{Name: "redis", Title: "redis://", Columns: columns, Cases: cases}
}
