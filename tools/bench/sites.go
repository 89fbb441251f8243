package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const (
	// clientSites has a letter for each client's site.
	clientSites = "ABC"
	// outageWatch is the least time for which the clients are watched after a site is lost.
	outageWatch = 6 * time.Second
	// outagePause between cycles keeps a client next to the leader from saturating the host.
	outagePause = 20 * time.Millisecond
)

// roundTrip returns the round-trip time between two sites.
func roundTrip(from, to byte) time.Duration {
	switch {
	case from == to:
		return 0
	case from == 'C' || to == 'C':
		return 70 * time.Millisecond
	default:
		return 20 * time.Millisecond
	}
}

// A siteTrial is a cluster that spans sites, and loses one.
type siteTrial struct {
	nodes        string // a letter for each node's site
	leader, lost byte
}

// sites measures the figures in docs/operate/sites.md.
func sites(ctx context.Context, e *bench.Env) error {
	heartbeat := e.Flags.Duration("heartbeat-timeout", 0, "the nodes' heartbeat timeout (default: lockd's)")
	if err := errors.Join(e.Parse(time.Second, "layouts: AAC or AABBC"), netns.Supported()); err != nil {
		return err
	}
	table := func(nodes string, leaderAndLost ...string) bench.Table {
		c := bench.Case{Name: nodes}
		for _, pair := range leaderAndLost {
			t := siteTrial{nodes: nodes, leader: pair[0], lost: pair[1]}
			c.Contenders = append(c.Contenders, bench.Contender{
				Name:    fmt.Sprintf("%c leads, %c is lost", t.leader, t.lost),
				Measure: func(ctx context.Context) ([]float64, error) { return t.run(ctx, e, *heartbeat) },
			})
		}
		return bench.Table{
			Name: nodes, Title: "Sites",
			Columns: []bench.Column{
				{Name: "acquire from A, ms"}, {Name: "from B"}, {Name: "from C"}, {Name: "no grant after the loss, s"},
			},
			Cases: func(context.Context) ([]bench.Case, error) { return []bench.Case{c}, nil },
		}
	}
	return e.Print(ctx, table("AAC", "AC", "CC"), table("AABBC", "AA", "AB", "BB", "CC"))
}

// run returns each client's latency in a new cluster, and then the outage after the loss.
func (t siteTrial) run(ctx context.Context, e *bench.Env, heartbeat time.Duration) (figures []float64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // an acquire can wait forever
	defer cancel()
	c, err := newHostedCluster(e, e.Lockd, len(t.nodes), len(clientSites))
	if err != nil {
		return nil, err
	}
	defer c.close()
	site := map[*netns.Host]byte{}
	for i, h := range c.network.Hosts {
		site[h] = (t.nodes + clientSites)[i]
	}
	c.network.AddRule(func(p netns.Packet) netns.Action {
		return netns.Action{Delay: roundTrip(site[p.From], site[p.To]) / 2}
	})
	if err := t.start(ctx, c, heartbeat); err != nil {
		return nil, fmt.Errorf("%w%s", err, c.nodes.Logs())
	}
	if figures, err = t.latencies(ctx, c, e.Duration); err != nil {
		return nil, err
	}
	var survivors []loadgen.Mutex
	for i, client := range c.clients {
		if clientSites[i] != t.lost {
			survivors = append(survivors, client.Mutex(fmt.Sprint("lock/", i)))
		}
	}
	// Unlike a killed process, a lost site resets no connections, so only timeouts detect it.
	c.network.AddRule(func(p netns.Packet) netns.Action {
		return netns.Action{Drop: (site[p.From] == t.lost) != (site[p.To] == t.lost)}
	})
	outage, err := longestCycle(ctx, survivors)
	return append(figures, outage.Seconds()), err
}

// start starts the cluster, with a priority for the leader's site.
func (t siteTrial) start(ctx context.Context, c *hostedCluster, heartbeat time.Duration) error {
	for i, n := range c.nodes {
		if heartbeat > 0 {
			n.SetFlag("--heartbeat-timeout", heartbeat.String())
		}
		if t.nodes[i] == t.leader {
			n.SetFlag("--leader-priority", "1")
		}
	}
	return c.start(ctx)
}

// latencies returns each client's median acquire time in milliseconds while the preferred site
// leads. A node's priority counts only once it has run for a while.
func (t siteTrial) latencies(ctx context.Context, c *hostedCluster, duration time.Duration) ([]float64, error) {
	for wait.For(ctx, nil, waitingPause) {
		leader := c.nodes.Leader(ctx)
		if leader < 0 || t.nodes[leader] != t.leader {
			continue
		}
		millis := make([]float64, len(c.clients))
		for i, client := range c.clients {
			if err := moveToLeader(ctx, client.Mutex("lock")); err != nil {
				return nil, err
			}
			p, err := measurePace(ctx, client.Mutex("lock"), duration)
			if err != nil {
				return nil, err
			}
			millis[i] = p.acquireMillis
		}
		if c.nodes.Leader(ctx) == leader {
			return millis, nil
		}
	}
	return nil, fmt.Errorf("site %c does not lead: %w", t.leader, ctx.Err())
}

// longestCycle returns the longest time that any client takes to acquire and release its lock.
func longestCycle(ctx context.Context, clients []loadgen.Mutex) (time.Duration, error) {
	longest := make([]time.Duration, len(clients))
	err := loadgen.Parallel(len(clients), func(i int) error {
		for began := time.Now(); time.Since(began) < outageWatch; wait.For(ctx, nil, outagePause) {
			sent := time.Now()
			if err := clients[i].Cycle(ctx); err != nil {
				return err
			}
			longest[i] = max(longest[i], time.Since(sent))
		}
		return nil
	})
	return slices.Max(longest), err
}
