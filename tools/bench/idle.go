package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// settleTime passes before the first measurement, so that it excludes the work of starting.
const settleTime = 10 * time.Second

// A subject is one process, and its measurements per second.
type subject struct {
	name             string
	process          bench.Processes
	cpuTime, wakeups []float64
}

// idle measures the CPU time and the wakeups of idle replicas. A replica is a process that serves a
// node with TLS, and holds one lock through a remote client.
func idle(ctx context.Context, e *bench.Env) error {
	if err := e.Parse(10*time.Second, "nothing"); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var subjects []*subject
	for _, roles := range [][]string{{voter, voter, voter}, {voter, voter, voter, nonVoter, nonVoter, empty}} {
		started, err := startReplicas(ctx, e, self, roles)
		if err != nil {
			return err
		}
		subjects = append(subjects, started...)
	}
	time.Sleep(settleTime)
	for range e.Rounds {
		measureIdle(subjects, e.Duration)
	}
	slices.SortFunc(subjects, func(a, b *subject) int { return strings.Compare(a.name, b.name) })
	fmt.Printf("%-36s %11s %10s\n", "", "% OF A CORE", "WAKEUPS/S")
	for _, s := range subjects {
		fmt.Printf("%-36s %11.2f %10.0f\n", s.name, 100*bench.Median(s.cpuTime), bench.Median(s.wakeups))
	}
	return ctx.Err()
}

// measureIdle adds one measurement to every subject.
func measureIdle(subjects []*subject, d time.Duration) {
	var cpuTime, wakeups []float64
	for _, s := range subjects {
		cpuTime = append(cpuTime, s.process.CPUTime())
		wakeups = append(wakeups, s.process.Wakeups())
	}
	time.Sleep(d)
	for i, s := range subjects {
		s.cpuTime = append(s.cpuTime, (s.process.CPUTime()-cpuTime[i])/d.Seconds())
		s.wakeups = append(s.wakeups, (s.process.Wakeups()-wakeups[i])/d.Seconds())
	}
}

// startReplicas starts one replica per role, and returns once each holds its lock.
func startReplicas(ctx context.Context, e *bench.Env, program string, roles []string) (all []*subject, err error) {
	ca, err := pki.NewCA(pki.Days(3650))
	if err != nil {
		return nil, err
	}
	configure := func(s *bench.Server, servers bench.Cluster) error {
		pair, err := ca.Node(s.ID, []string{"127.0.0.1"}, pki.Days(365))
		if err != nil {
			return err
		}
		files, err := certdir.Save(filepath.Join(s.Dir, "tls"), pair, ca)
		s.Program = program
		s.Args = []string{
			"idle-replica", "-role", roles[slices.Index(servers, s)], "-id", s.ID, "-data", s.Dir, "-listen", s.Address,
			"-voters", servers[:voters].Endpoints(), "-ca", files.CA, "-cert", files.Cert, "-key", files.Key,
		}
		return err
	}
	servers, err := e.Launch(bench.Service{Servers: len(roles), Configure: configure})
	if err != nil {
		return nil, err
	}
	for i, s := range servers {
		var role []byte
		if err := bench.Retry(ctx, func(context.Context) (err error) {
			role, err = os.ReadFile(filepath.Join(s.Dir, readyFile))
			return err
		}); err != nil {
			return nil, err
		}
		name := fmt.Sprintf("%d replicas, %s", len(roles), role)
		all = append(all, &subject{name: name, process: servers.Processes()[i : i+1]})
	}
	return all, nil
}
