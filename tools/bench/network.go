package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const (
	// measurementGap separates two clusters' measurements, because a last cycle can run over.
	measurementGap = 500 * time.Millisecond
	// waitingPause is the time between the cycles of a client that is not being measured.
	waitingPause = 500 * time.Millisecond
)

// A leaderFault affects every packet from or to the node that leads when it begins. It never ends.
type leaderFault struct {
	name   string
	settle time.Duration // from its start to the measurement
	action func() netns.Action
}

var leaderFaults = []leaderFault{
	{"leader 70 ms away, after 60 s", time.Minute, func() netns.Action {
		return netns.Action{Delay: 35 * time.Millisecond} // each way
	}},
	{"leader loses 5 %, after 30 s", 30 * time.Second, func() netns.Action {
		return netns.Action{Drop: rand.Float64() < 0.05}
	}},
}

// network compares a client's speed some time after its leader's network has degraded with its
// speed just before. If leadership does not move, the time until it did is +Inf.
func network(ctx context.Context, e *bench.Env) error {
	if err := e.Parse(2*time.Second, "nothing"); err != nil {
		return err
	}
	return e.Print(ctx, bench.Table{
		Name: "network", Title: "Bad network, 1 client",
		Columns: []bench.Column{
			{Name: "acquire, ms"}, {Name: "over baseline"}, {Name: "cycles/s"}, {Name: "over baseline"},
			{Name: "leader moved after, s"},
		},
		Cases: func(ctx context.Context) (cases []bench.Case, _ error) {
			if err := netns.Supported(); err != nil {
				return nil, err
			}
			for _, f := range leaderFaults {
				c, err := f.measure(ctx, e)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", f.name, err)
				}
				cases = append(cases, c)
			}
			return cases, nil
		},
	})
}

// measure runs all rounds in advance, so that their waits overlap. The contender replays them.
func (f leaderFault) measure(ctx context.Context, e *bench.Env) (bench.Case, error) {
	var samples bench.Samples
	// A batch's last baseline must end before its first cluster has settled.
	batchSize := max(1, int(f.settle/(e.Duration+measurementGap)))
	for len(samples) < e.Rounds {
		figures, err := f.runBatch(ctx, e, min(batchSize, e.Rounds-len(samples)))
		if err != nil {
			return bench.Case{}, err
		}
		samples = append(samples, figures...)
	}
	replay := func(context.Context) ([]float64, error) {
		next := samples[0]
		samples = samples[1:]
		return next, nil
	}
	return bench.Case{Name: f.name, Contenders: []bench.Contender{{Name: "lockd", Measure: replay}}}, nil
}

// runBatch runs several clusters, staggered so that only one at a time is being measured.
func (f leaderFault) runBatch(ctx context.Context, e *bench.Env, size int) ([][]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute+2*e.Duration) // an acquire can wait forever
	defer cancel()
	var clusters []*hostedCluster
	for range size {
		c, err := newHostedCluster(e, e.Lockd, 3, 1)
		if err != nil {
			return nil, err
		}
		defer c.close()
		if err := c.start(ctx); err != nil {
			return nil, err
		}
		clusters = append(clusters, c)
	}
	figures := make([][]float64, len(clusters))
	return figures, loadgen.Parallel(len(clusters), func(i int) (err error) {
		wait.For(ctx, nil, time.Duration(i)*(e.Duration+measurementGap))
		if figures[i], err = f.run(ctx, clusters[i], e.Duration); err != nil {
			return fmt.Errorf("%w%s", err, clusters[i].nodes.Logs())
		}
		return nil
	})
}

// run returns the table's figures for one cluster. It uses one client and session throughout.
func (f leaderFault) run(ctx context.Context, c *hostedCluster, duration time.Duration) ([]float64, error) {
	mutex := c.clients[0].Mutex("lock")
	if err := mutex.Cycle(ctx); err != nil { // opens the session
		return nil, err
	}
	baseline, err := measurePace(ctx, mutex, duration)
	if err != nil {
		return nil, err
	}
	leader, err := c.nodes.AwaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	c.network.AddRule(func(p netns.Packet) netns.Action {
		if host := c.network.Hosts[leader]; p.From == host || p.To == host {
			return f.action()
		}
		return netns.Action{}
	})
	moved := math.Inf(1)
	for began := time.Now(); time.Since(began) < f.settle; {
		if err := mutex.Cycle(ctx); err != nil {
			return nil, err
		}
		if i := c.nodes.Leader(ctx); i >= 0 && i != leader {
			moved = min(moved, time.Since(began).Seconds())
		}
		wait.For(ctx, nil, min(waitingPause, f.settle-time.Since(began)))
	}
	after, err := measurePace(ctx, mutex, duration)
	return []float64{
		after.acquireMillis, after.acquireMillis / baseline.acquireMillis,
		after.cyclesPerSecond, after.cyclesPerSecond / baseline.cyclesPerSecond, moved,
	}, err
}
