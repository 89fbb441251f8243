// Command redis compares lockd's Redis port with a redis-server that fsyncs every command, and
// lockapi/redis with other Redis lock libraries. Run it with:
//
//	make build
//	go run -C test/external/linked/speed ./redis -lockd=$PWD/bin/lockd
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/plumbing/loadgen"
	_ "github.com/lockd-io/lockd/lockapi/redis" // redis://
	"github.com/lockd-io/lockd/test/kit/bench"
)

func main() { bench.Main(compare, os.Args[1:]) }

type tables struct {
	*bench.Env
	idle int
}

func compare(ctx context.Context, e *bench.Env) error {
	t := tables{Env: e}
	e.BenchFlags(2 * time.Second)
	e.Flags.IntVar(&t.idle, "idle", 8000, "number of idle connections; all of loopback has one quota of 8,064")
	if err := e.Parse("tables: protocol, idle, library"); err != nil {
		return err
	}
	cycles := bench.Column{Name: "cycles/s", Ratio: true}
	return e.Print(ctx,
		bench.Table{Name: "protocol", Cases: t.protocol, Columns: []bench.Column{cycles}},
		bench.Table{Name: "idle", Cases: t.idleMemory, Columns: []bench.Column{{Name: "MB"}, {Name: "MB before"}}},
		bench.Table{Name: "library", Cases: t.libraries, Columns: []bench.Column{cycles, {Name: "messages/cycle"}}})
}

func (t tables) startLockd(ctx context.Context) (*bench.Server, error) {
	nodes, err := t.Start(ctx, bench.Lockd(t.Lockd, nil))
	if err != nil {
		return nil, err
	}
	return nodes.Leader(ctx)
}

// protocol compares two services that both respond only once a lock is on disk.
func (t tables) protocol(ctx context.Context) (cases []bench.Case, err error) {
	leader, err := t.startLockd(ctx)
	if err != nil {
		return nil, err
	}
	server, err := t.Start(ctx, bench.Redis(1, "--appendonly", "yes", "--appendfsync", "always"))
	for _, n := range []int{1, 64, 1024} {
		plan := loadgen.Plan{Clients: n, Streams: n}
		cases = append(cases, bench.Case{Name: fmt.Sprint(n, " connections"), Contenders: []bench.Contender{
			t.Cycles("lockd, three nodes", plan, bench.RedisSetNX(leader.Address)),
			t.Cycles("redis-server, appendfsync always", plan, bench.RedisSetNX(server.Endpoints())),
		}})
	}
	return cases, err
}

// idleMemory measures what idle connections cost the leader. Each has held a lock.
func (t tables) idleMemory(ctx context.Context) ([]bench.Case, error) {
	leader, err := t.startLockd(ctx)
	if err != nil {
		return nil, err
	}
	node := bench.Processes{leader.Latest().PID()}
	before := node.ResidentMemory()
	for i := range t.idle {
		r, err := bench.DialRedis(ctx, leader.Address, "")
		if err != nil {
			return nil, err
		}
		defer r.Close()
		if err := r.Want("OK", "SET", fmt.Sprint("idle/", i), "v", "NX", "PX", "1000"); err != nil {
			return nil, err
		}
	}
	megabytes := []float64{node.ResidentMemory() / 1e6, before / 1e6} // measured once, for all rounds
	return []bench.Case{{Name: fmt.Sprint(t.idle, " idle connections"), Contenders: []bench.Contender{
		{Name: "lockd leader", Measure: func(context.Context) ([]float64, error) { return megabytes, nil }},
	}}}, nil
}

// libraries compares lock libraries on one redis-server. Goroutines share one client, as in a
// service, and have a name each. Contenders for one name stand for processes, with a client each.
func (t tables) libraries(ctx context.Context) (cases []bench.Case, err error) {
	server, err := t.Start(ctx, bench.Redis(1))
	address := server.Endpoints()
	add := func(name string, plan loadgen.Plan) {
		plan.Counter = func() float64 { return socketReads(ctx, address) }
		cases = append(cases, bench.Case{Name: name, Contenders: []bench.Contender{
			t.Cycles("lockapi/redis", plan, loadgen.URL("redis://"+address)),
			t.Cycles("redsync", plan, goRedis(address, redsyncMutex)),
			t.Cycles("redislock", plan, goRedis(address, redislockMutex)),
		}})
	}
	for _, n := range []int{1, 16, 64} {
		add(fmt.Sprint(n, " goroutines"), loadgen.Plan{Clients: n, Streams: 1})
	}
	add("16 clients, one name", loadgen.Plan{Clients: 16, Streams: 16, Contended: true, Hold: time.Millisecond})
	return cases, err
}

// socketReads returns how often the server has read from a connection, or 0 if it does not say.
func socketReads(ctx context.Context, address string) float64 {
	r, err := bench.DialRedis(ctx, address, "")
	if err != nil {
		return 0
	}
	defer r.Close()
	stats, _ := r.Do("INFO", "stats")
	_, rest, _ := strings.Cut(stats, "total_reads_processed:")
	number, _, _ := strings.Cut(rest, "\r")
	reads, _ := strconv.ParseFloat(number, 64)
	return reads
}
