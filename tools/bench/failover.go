package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/revision"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// cyclePause separates a client's cycles, so that all sides can run at once on a small host.
const cyclePause = 20 * time.Millisecond

// The first client knows only one follower, so it shows the election alone. The others know every
// server.
var failoverClients = []string{"through a follower", "Go", "Python", "JavaScript"}

// A failoverSide is a service whose leader falls silent.
type failoverSide struct {
	name    string
	service bench.Service
	leader  func(ctx context.Context, c bench.Cluster) (*bench.Server, error)
	clients func(all bench.Cluster, follower *bench.Server) []loadgen.Dial // a prefix of failoverClients
	// attempt is how long a cycle runs before it is retried; 0 means until it fails.
	attempt time.Duration

	servers bench.Cluster
	gaps    bench.Samples // in seconds, by client
}

// failover measures how long clients go without a lock after SIGSTOP of the leader. The signal
// comes between one and two times -time after they have connected.
//
// Each side keeps one cluster for all rounds. A new cluster would hide what earlier leaderships and
// restarts leave behind, such as dead connections.
func failover(ctx context.Context, e *bench.Env) error {
	commit := e.Flags.String("before", "HEAD", "the earlier `commit`")
	etcd := e.Flags.String("etcd", installed.Etcd("etcd"), "`path` of the etcd binary; make deps builds one")
	if err := e.Parse(time.Second, "nothing"); err != nil {
		return err
	}
	earlier, now, err := bothBuilds(ctx, e, *commit)
	if err != nil {
		return err
	}
	source, err := revision.Source(ctx, *commit)
	if err != nil {
		return err
	}
	sides := []*failoverSide{2: etcdSide(*etcd)}
	if sides[0], err = lockdSide(ctx, now, "."); err != nil {
		return err
	}
	if sides[1], err = lockdSide(ctx, earlier, source); err != nil {
		return err
	}
	fmt.Printf("Three servers each, with their defaults: lockd's heartbeat timeout is 0.7 s, and etcd's election\n"+
		"timeout 1 s. lockd's clients use their defaults; etcd's retries a cycle after %v.\n\n", etcdAttempt)
	for _, s := range sides {
		if s.servers, err = e.Start(ctx, s.service); err != nil {
			return err
		}
	}
	for slices.ContainsFunc(sides, func(s *failoverSide) bool { return len(s.gaps) < e.Rounds }) {
		if err := failoverRound(ctx, e, sides); err != nil {
			return err
		}
	}
	return e.Print(ctx, bench.Table{
		Name: "failover", Title: "time without a lock",
		Columns: []bench.Column{{Name: "mean, s", Ratio: true}, {Name: "median"}, {Name: "p95"}, {Name: "longest"}},
		Cases:   func(context.Context) ([]bench.Case, error) { return failoverCases(sides), nil },
	})
}

// failoverCases reports the finished rounds. Unlike a median, the mean includes the rare elections
// that need a second vote.
func failoverCases(sides []*failoverSide) []bench.Case {
	cases := make([]bench.Case, len(failoverClients))
	for _, s := range sides {
		for i := range s.gaps[0] {
			gaps := slices.Sorted(slices.Values(s.gaps.Figure(i)))
			p95 := gaps[(95*len(gaps)-1)/100]
			var sum float64
			for _, gap := range gaps {
				sum += gap
			}
			report := func(context.Context) ([]float64, error) {
				return []float64{sum / float64(len(gaps)), bench.Median(gaps), p95, slices.Max(gaps)}, nil
			}
			cases[i].Name = failoverClients[i]
			cases[i].Contenders = append(cases[i].Contenders, bench.Contender{Name: s.name, Measure: report})
		}
	}
	return cases
}

// failoverRound restarts one server of each side, and then pauses the leaders. Its clients are new,
// because they behave differently soon after a failover.
func failoverRound(ctx context.Context, e *bench.Env, sides []*failoverSide) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute+2*e.Duration) // an acquire can wait forever
	defer cancel()
	err := loadgen.Parallel(len(sides), func(i int) error { return sides[i].restartOne(ctx) })
	if err != nil {
		return err
	}
	leaders := make([]*bench.Server, len(sides))
	mutexes := make([][]loadgen.Mutex, len(sides))
	for i, s := range sides {
		if leaders[i], err = s.leader(ctx, s.servers); err != nil {
			return err
		}
		follower := s.servers[(slices.Index(s.servers, leaders[i])+1+rand.N(2))%len(s.servers)]
		for k, dial := range s.clients(s.servers, follower) {
			conn, err := dial(ctx)
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close(ctx) }() // at worst, its session expires
			mutexes[i] = append(mutexes[i], conn.Mutex(failoverClients[k]))
			if err := s.cycle(ctx, mutexes[i][k]); err != nil { // opens the session
				return err
			}
		}
	}
	return loadgen.Parallel(len(sides), func(i int) error {
		s := sides[i]
		if err := s.measure(ctx, leaders[i], mutexes[i], e.Duration+rand.N(e.Duration)); err != nil {
			return err
		}
		return s.service.AwaitReady(ctx, s.servers)
	})
}

// restartOne restarts a random server, as a deployment would.
func (s *failoverSide) restartOne(ctx context.Context) error {
	server := s.servers[rand.N(len(s.servers))]
	server.Signal(syscall.SIGTERM)
	select {
	case <-server.Latest().Exited():
	case <-ctx.Done():
		return fmt.Errorf("%s: %s has not exited after SIGTERM: %w", s.name, server.ID, ctx.Err())
	}
	if err := server.Start(); err != nil {
		return err
	}
	return s.service.AwaitReady(ctx, s.servers)
}

// measure pauses the leader after a delay, and records each client's longest time between cycles. A
// client stops once it completes a cycle that began after the pause, and the leader resumes after
// the last one. It records nothing if leadership has moved before the pause.
func (s *failoverSide) measure(
	ctx context.Context, leader *bench.Server, mutexes []loadgen.Mutex, delay time.Duration,
) error {
	defer leader.Signal(syscall.SIGCONT)
	var stillLed bool
	paused := make(chan error, 1)
	time.AfterFunc(delay, func() {
		current, err := s.leader(ctx, s.servers)
		stillLed = current == leader
		paused <- errors.Join(err, leader.Pause())
	})
	gaps := make([]float64, len(mutexes))
	err := loadgen.Parallel(len(mutexes), func(i int) error {
		for last := false; !last; {
			began := time.Now()
			wait.For(ctx, nil, cyclePause)
			last = len(paused) > 0
			if err := s.cycle(ctx, mutexes[i]); err != nil {
				return fmt.Errorf("%s, %s: %w", s.name, failoverClients[i], err)
			}
			gaps[i] = max(gaps[i], time.Since(began).Seconds())
		}
		return nil
	})
	if err := errors.Join(err, <-paused); err != nil {
		return err
	}
	if stillLed {
		s.gaps = append(s.gaps, gaps)
	}
	return nil
}

// cycle retries until a cycle succeeds, because a long election outlasts timeouts and leases.
func (s *failoverSide) cycle(ctx context.Context, mutex loadgen.Mutex) error {
	if s.attempt == 0 {
		return bench.Retry(ctx, mutex.Cycle)
	}
	return bench.Retry(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, s.attempt)
		defer cancel()
		return mutex.Cycle(ctx)
	})
}
