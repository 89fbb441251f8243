package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const (
	// idleConnections is how many connections the idle sessions share. All go to the leader.
	idleConnections = 100
	// idleProcesses is how many processes they are divided among. In a single one, a garbage
	// collection on a saturated host delays every renewal by seconds.
	idleProcesses = 10
	// openingMax ends a run on a host that cannot keep up with the renewals.
	openingMax = 3 * time.Minute
	// renewalPeriod is the duration of each measurement, so that it includes every session's
	// renewal.
	renewalPeriod = lockapi.DefaultTTL / 3
)

var sessionsColumns = []bench.Column{
	{Name: "leader, peak MB"}, {Name: "cores"}, {Name: "both followers, cores"}, {Name: "clients, MB"}, {Name: "cores"},
	{Name: "speed of 64 active clients"},
}

// sessions measures what idle sessions with a lock each cost.
func sessions(ctx context.Context, e *bench.Env) error {
	count := e.Flags.Int("sessions", 100_000, "number of idle sessions")
	if err := e.Parse(renewalPeriod, "nothing"); err != nil {
		return err
	}
	cases := func(context.Context) ([]bench.Case, error) {
		name := fmt.Sprintf("%d on %d connections", *count, idleConnections)
		idle := idleContender(&build{Env: e, name: "lockd", binary: e.Lockd}, *count)
		return []bench.Case{{Name: name, Contenders: []bench.Contender{idle}}}, nil
	}
	return e.Print(ctx, bench.Table{Name: "sessions", Title: "idle sessions", Columns: sessionsColumns, Cases: cases})
}

// idleContender measures all its rounds when it is asked for the first. Opening the sessions takes
// half a minute.
func idleContender(b *build, sessions int) bench.Contender {
	var rounds bench.Samples
	return bench.Contender{Name: b.name, Measure: func(ctx context.Context) (figures []float64, err error) {
		if len(rounds) == 0 {
			rounds, err = idleRounds(ctx, b, sessions)
		}
		if err != nil {
			return nil, err
		}
		figures, rounds = rounds[0], rounds[1:]
		return figures, nil
	}}
}

// idleRounds measures the active clients alone on a new cluster, and then among the idle sessions.
func idleRounds(ctx context.Context, b *build, sessions int) (rounds bench.Samples, err error) {
	ctx, cancel := context.WithTimeout(ctx, openingMax+time.Duration(b.Rounds)*(2*b.Duration+renewalPeriod))
	defer cancel()
	if _, err := b.leader(ctx); err != nil {
		return nil, err
	}
	defer b.nodes.Stop()
	active := []string{"--endpoints", b.nodes.Endpoints(), "--clients", "64"}
	alone := make([]benchResult, b.Rounds)
	for i := range alone {
		if alone[i], err = runBench(ctx, b.binary, b.Duration, active...); err != nil {
			return nil, err
		}
	}
	holders, stop, err := startHolders(ctx, b.nodes, sessions)
	if err != nil {
		return nil, fmt.Errorf("%w; if this host is too slow, lower -sessions", err)
	}
	server, err := b.leader(ctx)
	if err != nil {
		return nil, cmp.Or(err, stop())
	}
	leader := bench.Cluster{server}.Processes()
	for i := range alone {
		cores := coresUsed(ctx, leader, b.nodes.Processes(), holders)
		among, err := runBench(ctx, b.binary, b.Duration, active...)
		if err != nil {
			return nil, cmp.Or(err, stop())
		}
		rounds = append(rounds, []float64{
			cores[0], cores[1] - cores[0], holders.ResidentMemory() / 1e6, cores[2],
			among.CyclesPerSecond / alone[i].CyclesPerSecond,
		})
	}
	peak := leader.PeakMemory() / 1e6
	err = stop()
	for i := range rounds { // the peak is for the whole run
		rounds[i] = slices.Concat([]float64{peak}, rounds[i])
	}
	return rounds, err
}

// coresUsed returns each group's CPU time per second, over the next renewal period.
func coresUsed(ctx context.Context, groups ...bench.Processes) (cores []float64) {
	began := time.Now()
	for _, g := range groups {
		cores = append(cores, g.CPUTime())
	}
	wait.For(ctx, nil, renewalPeriod)
	for i, g := range groups {
		cores[i] = (g.CPUTime() - cores[i]) / time.Since(began).Seconds()
	}
	return cores
}

// startHolders is startHolder for idleProcesses processes, one at a time.
func startHolders(
	ctx context.Context, nodes bench.Cluster, sessions int,
) (holders bench.Processes, stop func() error, err error) {
	var stops []func() error
	stop = func() error { return loadgen.Parallel(len(stops), func(i int) error { return stops[i]() }) }
	for i := range idleProcesses {
		holder, stopOne, err := startHolder(ctx, nodes, (sessions+i)/idleProcesses)
		if err != nil {
			return nil, nil, cmp.Or(err, stop())
		}
		holders = append(holders, holder...)
		stops = append(stops, stopOne)
	}
	return holders, stop, nil
}

// startHolder runs holdSessions in a new process, and waits until it holds its locks. stop ends the
// process, and fails if it has lost a lock: no benchmark gives it cause to.
func startHolder(
	ctx context.Context, nodes bench.Cluster, sessions int,
) (holder bench.Processes, stop func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	command := exec.CommandContext(ctx, self, "hold-sessions", "-endpoints", nodes.Endpoints(),
		"-sessions", strconv.Itoa(sessions), "-connections", strconv.Itoa(idleConnections/idleProcesses))
	if stop, err = runHolder(command); err != nil {
		return nil, nil, fmt.Errorf("opening %d sessions: %w", sessions, err)
	}
	return bench.Processes{command.Process.Pid}, stop, nil
}

// runHolder is startHolder for any program that behaves like holdSessions.
func runHolder(command *exec.Cmd) (stop func() error, err error) {
	command.Stderr = os.Stderr
	in, inErr := command.StdinPipe()
	out, outErr := command.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	stop = func() error {
		_ = in.Close() // if the process has failed, Wait says so
		var lost int
		_, err := fmt.Fscanln(out, &lost)
		if lost > 0 {
			err = fmt.Errorf("idle clients lost %d locks", lost)
		}
		return cmp.Or(command.Wait(), err)
	}
	if _, err := fmt.Fscanln(out, new(string)); err != nil {
		return nil, cmp.Or(stop(), err)
	}
	return stop, nil
}
