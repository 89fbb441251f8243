package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// javascriptHolder does what holdSessions does, with a connection for each session.
const javascriptHolder = `
const { Client } = require('./clients/javascript/src');
function isLost(grant) {
  try {
    grant.check();
    return false;
  } catch {
    return true;
  }
}
(async () => {
  const grants = [];
  while (grants.length < Number(process.argv[1])) {
    grants.push(await new Client(process.argv[2].split(',')).lock('idle/' + grants.length).acquire());
  }
  console.log('ready');
  process.stdin.resume().on('end', () => {
    console.log(String(grants.filter(isLost).length));
    process.exit();
  });
})();`

var sizingColumns = []bench.Column{
	{Name: "leader, kB"}, {Name: "idle leader, µs/s"}, {Name: "failover, ms"}, {Name: "dials"},
}

// sizing measures what a client with its own TLS connection and one lock costs the nodes, while it
// is idle and when the leader is stopped. Each round has a new cluster, because a node that has
// served clients keeps their memory for a while.
func sizing(ctx context.Context, e *bench.Env) error {
	clients := e.Flags.Int("clients", 300, "number of clients")
	if err := e.Parse(lockapi.DefaultTTL, "nothing"); err != nil {
		return err
	}
	self, err := os.Executable()
	if err := cmp.Or(err, writeCredentials(e.Lockd, e.Dir)); err != nil {
		return err
	}
	credentials, err := certs.OpenClient(slog.New(slog.DiscardHandler), credentialsOf(e.Dir, "bench"))
	if err != nil {
		return err
	}
	defer credentials.Close()
	s := sizer{e, *clients, &http.Client{Transport: &http.Transport{TLSClientConfig: credentials.Call("127.0.0.1")}}}
	n := strconv.Itoa(*clients)
	c := bench.Case{Name: n + " clients", Contenders: []bench.Contender{
		s.contender("Go (gRPC)", self, "hold-sessions", "-sessions", n, "-connections", n, "-openers=1",
			"-credentials", e.Dir, "-endpoints"),
		s.contender("JavaScript (WebSocket)", "node", "-e", javascriptHolder, n),
	}}
	return e.Print(ctx, bench.Table{Name: "sizing", Title: "per client", Columns: sizingColumns,
		Cases: func(context.Context) ([]bench.Case, error) { return []bench.Case{c}, nil }})
}

// A sizer runs the rounds of sizing.
type sizer struct {
	*bench.Env
	clients int
	http    *http.Client
}

// contender measures a program like holdSessions, which gets the endpoints as its last argument.
func (s sizer) contender(name, program string, args ...string) bench.Contender {
	service := bench.Lockd(s.Lockd, func(node *bench.Server) []string { return tlsFlags("--tls-", s.Dir, node.ID) })
	return bench.Contender{Name: name, Measure: func(ctx context.Context) ([]float64, error) {
		ctx, cancel := context.WithTimeout(ctx, openingMax+3*s.Duration)
		defer cancel()
		nodes, err := s.Launch(service)
		if err != nil {
			return nil, err
		}
		defer nodes.Stop()
		files := credentialsOf(s.Dir, "bench")
		holder := exec.CommandContext(ctx, program, append(slices.Clip(args), nodes.Endpoints())...)
		holder.Env = append(os.Environ(),
			"LOCKD_CONFIG="+os.DevNull, "LOCKD_CA="+files.CA, "LOCKD_CERT="+files.Cert, "LOCKD_KEY="+files.Key)
		return s.round(ctx, nodes, holder)
	}}
}

func (s sizer) round(ctx context.Context, nodes bench.Cluster, holder *exec.Cmd) ([]float64, error) {
	leader, err := s.leader(ctx, nodes)
	if err != nil {
		return nil, err
	}
	followers := slices.DeleteFunc(slices.Clone(nodes), func(node *bench.Server) bool { return node == leader })
	empty, err := s.observe(ctx, leader, followers, func() {})
	if err != nil {
		return nil, err
	}
	stop, err := runHolder(holder)
	if err != nil {
		return nil, fmt.Errorf("connecting %d clients: %w", s.clients, err)
	}
	idle, idleErr := s.observe(ctx, leader, followers, func() {})
	if current, err := s.leader(ctx, nodes); current != leader {
		return nil, cmp.Or(stop(), err, errors.New("the leader has changed: use a quiet host, or lower -clients"))
	}
	failover, err := s.observe(ctx, leader, followers, func() { leader.Signal(syscall.SIGTERM) })
	err = cmp.Or(idleErr, err, stop())
	return perClient(empty, idle, failover, s.clients, s.Duration), err
}

// A nodeUsage is what the nodes have used during one measurement.
type nodeUsage struct {
	leaderBytes                    float64 // resident, at its end
	leaderSeconds, followerSeconds float64 // of CPU time
	accepted                       float64 // connections, by the followers
}

// perClient returns all figures but the last. After the failover, the two followers do the usual
// work of a leader and of one follower, which does not count.
func perClient(empty, idle, failover nodeUsage, clients int, each time.Duration) []float64 {
	n := float64(clients)
	return []float64{
		(idle.leaderBytes - empty.leaderBytes) / 1e3 / n,
		(idle.leaderSeconds - empty.leaderSeconds) * 1e6 / each.Seconds() / n,
		(failover.followerSeconds - idle.leaderSeconds - idle.followerSeconds/2) * 1e3 / n,
		failover.accepted / n,
	}
}

// observe measures for -time from an event.
func (s sizer) observe(
	ctx context.Context, leader *bench.Server, followers bench.Cluster, event func(),
) (nodeUsage, error) {
	const accepted = "lockd_connections_accepted_total"
	first, others := bench.Cluster{leader}.Processes(), followers.Processes()
	before, beforeErr := s.metric(ctx, accepted, followers...)
	leaderBefore, followersBefore := first.CPUTime(), others.CPUTime()
	event()
	wait.For(ctx, nil, s.Duration)
	after, err := s.metric(ctx, accepted, followers...)
	return nodeUsage{
		first.ResidentMemory(), first.CPUTime() - leaderBefore, others.CPUTime() - followersBefore, after - before,
	}, cmp.Or(beforeErr, err)
}

func (s sizer) leader(ctx context.Context, nodes bench.Cluster) (leader *bench.Server, err error) {
	err = bench.Retry(ctx, func(ctx context.Context) error {
		for _, node := range nodes {
			if leads, err := s.metric(ctx, "lockd_leader", node); err != nil {
				return err
			} else if leads == 1 {
				leader = node
				return nil
			}
		}
		wait.For(ctx, nil, time.Second) // frequent scrapes would grow the heap that is the baseline
		return errors.New("no node leads")
	})
	return leader, err
}

// metric returns the sum of a metric without labels over some nodes.
func (s sizer) metric(ctx context.Context, name string, nodes ...*bench.Server) (sum float64, err error) {
	for _, node := range nodes {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+node.Address+"/metrics", nil)
		if err != nil {
			return 0, err
		}
		response, err := s.http.Do(request)
		if err != nil {
			return 0, err
		}
		text, err := io.ReadAll(response.Body)
		_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
		var value float64
		_, scanErr := fmt.Sscan(rest, &value)
		if err := cmp.Or(err, response.Body.Close(), scanErr); err != nil {
			return 0, fmt.Errorf("reading %s from %s (%s): %w", name, node.ID, response.Status, err)
		}
		sum += value
	}
	return sum, nil
}
