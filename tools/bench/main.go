// Command bench measures the figures in docs/reference/performance.md, and compares this tree's
// speed with an earlier commit's. It needs Linux. To list the benchmarks, and to run one:
//
//	make build
//	go run -C tools/bench .
//	go run -C tools/bench . etcd -only=speed
//
// Paths in flags are relative to the repository's root.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
	"github.com/lockd-io/lockd/tools/bench/internal/hostlocal"
)

var benchmarks = []struct {
	name    string
	program bench.Program
	summary string
}{
	{"before", before, "this tree against an earlier commit; fails on a regression"},
	{"etcd", etcd, "lockd against etcd, and lockapi/etcd against etcd's client (needs .ci/deps etcd)"},
	{"failover", failover, "a silent leader, against an earlier commit and etcd (needs .ci/deps clients)"},
	{"features", features, "each feature through each interface (needs .ci/deps etcd, python3 and node)"},
	{"idle", idle, "the cost of idle nodes"},
	{"local", hostlocal.Compare, "host-local locks against flock, a robust mutex and SQLite (needs gcc)"},
	{"network", network, "a leader whose network degrades (needs root)"},
	{"python", python, "the Python client against redis-py's Lock (needs .ci/deps clients)"},
	{"redis", redis, "lockd against Redis, and lockapi/redis against other libraries (needs redis-server)"},
	{"secure", secure, "the cost of TLS and of a policy"},
	{"sessions", sessions, "the cost of idle sessions"},
	{"sites", sites, "clusters that span sites (needs root)"},
	{"sizing", sizing, "a node's memory and CPU per client, idle and in a failover (needs node)"},
	{"stores", stores, "the log store boltdb against the default, wal"},
	{"waiting", waiting, "waiters on local:// and redis://, against an earlier commit and flock (needs redis-server)"},
}

// children are the subcommands that benchmarks start as separate processes.
var children = map[string]bench.Program{
	"idle-replica":  idleReplica,
	"local-worker":  hostlocal.Work,
	"hold-sessions": holdSessions,
	"queue-waiters": queueWaiters,
}

func main() {
	if len(os.Args) < 2 || os.Args[1] == "-h" {
		printUsage()
		return
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(name string, args []string) error {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if child, ok := children[name]; ok {
		return bench.Run(ctx, child, args)
	}
	if err := enterRoot(ctx); err != nil {
		return err
	}
	for _, b := range benchmarks {
		if b.name == name {
			return bench.Run(ctx, b.program, args)
		}
	}
	printUsage()
	return fmt.Errorf("unknown benchmark %q", name)
}

// enterRoot changes to the repository's root, because go run -C starts this program in tools/bench.
func enterRoot(ctx context.Context) error {
	root, err := outputOf(ctx, "go", "list", "-m", "-f={{.Dir}}", "github.com/lockd-io/lockd")
	if err != nil {
		return err
	}
	return os.Chdir(root)
}

func printUsage() {
	fmt.Print("usage: go run -C tools/bench . NAME [-h] [FLAG...]\n\n")
	for _, b := range benchmarks {
		fmt.Printf("  %-9s %s\n", b.name, b.summary)
	}
}
