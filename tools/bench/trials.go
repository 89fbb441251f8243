package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// A build is a lockd binary, and its cluster.
type build struct {
	*bench.Env
	name, binary string
	nodes        bench.Cluster // started on first use
	large        *largeServer  // likewise
}

// A trial measures some figures of a build in one run.
type trial struct {
	figures []string // a name that ends in "/s" is a rate; all others are costs
	measure measureFunc
	rounds  int // 0 means -rounds
}

type measureFunc func(ctx context.Context, b *build) ([]float64, error)

var trials = []trial{
	{[]string{"host-local lock: cycles/s", "host-local lock: median cycle, us"}, hostLocal, 0},
	// Before any load, which leaves snapshots to write and garbage to collect.
	{[]string{"idle cluster: CPU time of the nodes, % of a core"}, idleNodes, 0},
	{[]string{"lockd run: median time, ms", "lockd run: CPU time, ms"}, lockdRun, 0},
	{[]string{"1 client: cycles/s"}, native(false, "--clients", "1"), 0},
	{[]string{"64 clients: cycles/s", "64 clients: CPU time of the nodes per cycle, us"},
		native(false, "--clients", "64"), 0},
	{[]string{"1,024 clients: cycles/s", "1,024 clients: CPU time of nodes and client per cycle, us"},
		native(true, "--clients", "1024"), 0},
	{[]string{"16 clients, one name: cycles/s"}, native(false, "--clients", "16", "--contended"), 0},
	{[]string{"Redis port, 1 connection: cycles/s"}, redisPort(1), 0},
	{[]string{"Redis port, 64 connections: cycles/s"}, redisPort(64), 0},
	{[]string{"Redis port, 1,024 connections: cycles/s"}, redisPort(1024), 0},
	{[]string{"Redis port, pipelines of 1,000: cycles/s"}, redisPipelines, 0},
	{[]string{"etcd port, 64 clients: cycles/s"}, etcdPort, 0},
	{[]string{"new cluster: seconds to the first lock"}, firstLock, 0},
	{[]string{"100,000 locks held: memory of a node, MB"}, heldMemory, 1},
	{[]string{"256,000 locks held: CPU time of a restart, s", "256,000 locks held: CPU time of a snapshot, s",
		"256,000 locks held: peak memory during a snapshot, MB"}, largeState, 0},
}

func (t *trial) on(b *build) bench.Contender {
	return bench.Contender{Name: b.name, Measure: func(ctx context.Context) ([]float64, error) {
		return t.measure(ctx, b)
	}}
}

// leader starts b.nodes if necessary and returns their leader.
func (b *build) leader(ctx context.Context) (_ *bench.Server, err error) {
	if b.nodes == nil {
		if b.nodes, err = b.Start(ctx, bench.Lockd(b.binary, nil)); err != nil {
			return nil, err
		}
	}
	return b.nodes.Leader(ctx)
}

// hostLocal measures the local backend in a directory that, like /run, is in memory.
func hostLocal(ctx context.Context, b *build) ([]float64, error) {
	dir, err := os.MkdirTemp("/dev/shm", "lockd-speed-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	r, err := runBench(ctx, b.binary, b.Duration, "--clients", "1", "--backend", "local://"+dir)
	return []float64{r.CyclesPerSecond, r.Cycle.P50 * 1000}, err
}

// idleTimeMin spans several periods of each of a node's frequent timers.
const idleTimeMin = time.Second

// idleNodes measures the share of a core that three nodes without clients use.
func idleNodes(ctx context.Context, b *build) ([]float64, error) {
	if _, err := b.leader(ctx); err != nil {
		return nil, err
	}
	nodes := b.nodes.Processes()
	used, began := nodes.CPUTime(), time.Now()
	wait.For(ctx, nil, max(b.Duration, idleTimeMin))
	return []float64{100 * (nodes.CPUTime() - used) / time.Since(began).Seconds()}, ctx.Err()
}

// native measures cycles per second and CPU time per cycle: the nodes', plus the client's if
// withClient is set.
func native(withClient bool, flags ...string) measureFunc {
	return func(ctx context.Context, b *build) ([]float64, error) {
		if _, err := b.leader(ctx); err != nil {
			return nil, err
		}
		began := b.nodes.Processes().CPUTime()
		r, err := runBench(ctx, b.binary, b.Duration, append([]string{"--endpoints", b.nodes.Endpoints()}, flags...)...)
		cpuTime := b.nodes.Processes().CPUTime() - began
		if withClient {
			cpuTime += r.cpuTime
		}
		return []float64{r.CyclesPerSecond, cpuTime * 1e6 / float64(r.Cycles)}, err
	}
}

func redisPort(connections int) measureFunc {
	return func(ctx context.Context, b *build) ([]float64, error) {
		leader, err := b.leader(ctx)
		if err != nil {
			return nil, err
		}
		plan := loadgen.Plan{Clients: connections, Streams: connections}
		return b.Cycles(b.name, plan, bench.RedisSetNX(leader.Address)).Measure(ctx)
	}
}

// redisPipelines measures one connection that acquires 1,000 locks in a pipeline, and releases them
// in another.
func redisPipelines(ctx context.Context, b *build) ([]float64, error) {
	leader, err := b.leader(ctx)
	if err != nil {
		return nil, err
	}
	r, err := bench.DialRedis(ctx, leader.Address, "")
	if err != nil {
		return nil, err
	}
	defer r.Close()
	const locks = 1000
	cycles, began := 0, time.Now()
	for ; time.Since(began) < b.Duration; cycles += locks {
		if err := r.CycleInPipelines(locks); err != nil {
			return nil, err
		}
	}
	return []float64{float64(cycles) / time.Since(began).Seconds()}, nil
}

func etcdPort(ctx context.Context, b *build) ([]float64, error) {
	if _, err := b.leader(ctx); err != nil {
		return nil, err
	}
	return b.Cycles(b.name, loadgen.Plan{Clients: 64, Streams: etcdStreams}, etcdMutex(b.nodes)).Measure(ctx)
}

// firstLock measures the time from starting the nodes until a client holds a lock.
func firstLock(ctx context.Context, b *build) ([]float64, error) {
	began := time.Now()
	nodes, err := b.Launch(bench.Lockd(b.binary, nil))
	if err != nil {
		return nil, err
	}
	defer nodes.Stop()
	err = bench.Retry(ctx, func(ctx context.Context) error {
		return bench.RedisOnce(ctx, nodes[0].Address, "OK", "SET", "first", "v", "NX", "PX", "1000")
	})
	return []float64{time.Since(began).Seconds()}, err
}

const heldLocks = 100_000

// heldMemory measures the leader's heap after a garbage collection; resident memory would depend on
// when the last one ran.
func heldMemory(ctx context.Context, b *build) ([]float64, error) {
	pprof := func(s *bench.Server) []string { return []string{"--pprof", s.Spare} }
	nodes, err := b.Start(ctx, bench.Lockd(b.binary, pprof))
	if err != nil {
		return nil, err
	}
	defer nodes.Stop()
	leader, err := nodes.Leader(ctx)
	if err != nil {
		return nil, err
	}
	if err := holdRedisKeys(ctx, leader.Address, heldLocks); err != nil {
		return nil, fmt.Errorf("holding %d locks: %w", heldLocks, err)
	}
	text, err := launcher.Get(ctx, "http://"+leader.Spare+"/debug/pprof/heap?gc=1&debug=1")
	if err != nil {
		return nil, err
	}
	_, rest, _ := strings.Cut(string(text), "\n# HeapAlloc = ")
	number, _, _ := strings.Cut(rest, "\n")
	bytes, err := strconv.ParseFloat(number, 64)
	return []float64{bytes / 1e6}, err
}

// largeState measures the restart and the snapshot of a node that holds many locks.
func largeState(ctx context.Context, b *build) ([]float64, error) {
	if b.large == nil {
		b.large = largeLockd(b.binary, largeLocks)
	}
	return b.large.measure(ctx, b.Env)
}
