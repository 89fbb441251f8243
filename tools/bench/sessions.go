package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/internal/harness/loadgen"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/tools/bench/internal/harness"
)

const (
	// idleConnections is how many connections the idle sessions share. All go to the leader.
	idleConnections = 100
	// idleProcesses is how many processes they are divided among. In a single one, a garbage
	// collection on a saturated host delays every renewal by seconds.
	idleProcesses = 10
	// renewalPeriod is the duration of each measurement, so that it includes every session's renewal.
	renewalPeriod = lockapi.DefaultTTL / 3
)

// sessionsTable measures what idle sessions with a lock each cost. Both builds serve this tree's
// client.
func sessionsTable(sessions int, now, before *build) harness.Table {
	t := trial{measure: func(ctx context.Context, b *build) ([]float64, error) {
		return idleSessions(ctx, b, sessions)
	}}
	cases := func(context.Context) ([]harness.Case, error) {
		name := fmt.Sprintf("%d on %d connections", sessions, idleConnections)
		return []harness.Case{{Name: name, Contenders: []harness.Contender{t.on(now), t.on(before)}}}, nil
	}
	columns := []harness.Column{
		{Name: "leader, peak MB"}, {Name: "cores"}, {Name: "both followers, cores"}, {Name: "clients, MB"}, {Name: "cores"},
		{Name: "speed of 64 active clients"},
	}
	return harness.Table{Name: "sessions", Title: "idle sessions", Columns: columns, Cases: cases}
}

// idleSessions measures one row on a new cluster.
func idleSessions(ctx context.Context, b *build, sessions int) ([]float64, error) {
	if err := restart(ctx, b); err != nil {
		return nil, err
	}
	defer b.nodes.Stop()
	active := []string{"--endpoints", b.nodes.Endpoints(), "--clients", "64"}
	alone, err := bench(ctx, b.binary, renewalPeriod, active...)
	if err != nil {
		return nil, err
	}
	holder, stop, err := startHolders(ctx, b.nodes, sessions)
	if err != nil {
		return nil, err
	}
	server, err := b.leader(ctx)
	if err != nil {
		return nil, cmp.Or(stop(), err)
	}
	leader := harness.Cluster{server}.Processes()
	cores := coresUsed(ctx, leader, b.nodes.Processes(), holder)
	among, err := bench(ctx, b.binary, renewalPeriod, active...)
	figures := []float64{
		leader.PeakMemory() / 1e6, cores[0], cores[1] - cores[0], holder.PeakMemory() / 1e6, cores[2],
		among.CyclesPerSecond / alone.CyclesPerSecond,
	}
	return figures, cmp.Or(stop(), err)
}

// coresUsed returns each group's CPU time per second, over the next renewal period.
func coresUsed(ctx context.Context, groups ...harness.Processes) (cores []float64) {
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
	ctx context.Context, nodes harness.Cluster, sessions int,
) (holders harness.Processes, stop func() error, err error) {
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
// process, and fails if it has lost one.
func startHolder(
	ctx context.Context, nodes harness.Cluster, sessions int,
) (holder harness.Processes, stop func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	command := exec.CommandContext(ctx, self, "hold-sessions", "-endpoints", nodes.Endpoints(),
		"-sessions", strconv.Itoa(sessions), "-connections", strconv.Itoa(idleConnections/idleProcesses))
	command.Stderr = os.Stderr
	in, inErr := command.StdinPipe()
	out, outErr := command.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return nil, nil, err
	}
	if err := command.Start(); err != nil {
		return nil, nil, err
	}
	stop = func() error { return cmp.Or(in.Close(), command.Wait()) }
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, nil, fmt.Errorf("opening %d sessions: %w", sessions, cmp.Or(stop(), err))
	}
	return harness.Processes{command.Process.Pid}, stop, nil
}
