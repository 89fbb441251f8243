// Command local compares lockapi/local with other host-local locks: flock(2), a robust mutex in
// shared memory, and SQLite. These locks exclude processes rather than goroutines, so its clients
// are processes that count in shared memory, which also verifies mutual exclusion.
//
// It needs Linux, gcc and a tmpfs. Run it with:
//
//	go run -C test/external/linked/speed ./local
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/test/kit/bench"
)

// roles are the child processes: local ROLE DIRECTORY NAME NUMBER.
var roles = map[string]func(ctx context.Context, dir, name string, n int) error{
	"work": work, "idle": idle, "hold": hold, "wait": recordWaits,
}

func main() {
	if len(os.Args) != 5 || roles[os.Args[1]] == nil {
		bench.Main(compare, os.Args[1:])
		return
	}
	n, _ := strconv.Atoi(os.Args[4]) // formatted by spawn
	if err := roles[os.Args[1]](context.Background(), os.Args[2], os.Args[3], n); err != nil {
		fmt.Fprintln(os.Stderr, os.Args[1:], err)
		os.Exit(1)
	}
}

// locks are the contenders. Those that are not in adapters are implemented in native/locks.c.
var locks = []struct {
	kind, name string
	shareable  bool // by several processes
}{
	{"lockd", "lockd, lockapi.Mutex", true},
	{"cached", "lockd, with WithCache", true},
	{"backend", "lockd, commands without a client", false},
	{"flock", "flock(2), from C", true},
	{"gofrs", "gofrs/flock, polling every ms", true},
	{"mutex", "robust pthread mutex, from C", true},
	{"append", "no lock: two appends to a file, from C", false},
	{"sqlite", "SQLite, rollback journal", true},
	{"sqlite-wal", "SQLite, WAL", true},
}

func compare(ctx context.Context, e *bench.Env) error {
	e.Dir = "/dev/shm"
	e.BenchFlags(time.Second)
	idlers := e.Flags.Int("idle", 100, "number of idle processes")
	held := e.Flags.Int("locks", 100_000, "number of locks held while logs are replaced")
	if err := e.Parse("tables: 1, 2, 8, idle, pause"); err != nil {
		return err
	}
	if err := compile(ctx, e.Dir); err != nil {
		return err
	}
	var tables []bench.Table
	for _, n := range []int{1, 2, 8} {
		var rows []bench.Contender
		for _, l := range locks {
			if n == 1 || l.shareable {
				rows = append(rows, row(e, l.name, func(r *run) ([]float64, error) { return r.contest(l.kind, n) }))
			}
		}
		columns := []bench.Column{{Name: "CPU us/cycle", Ratio: true}, {Name: "cycles/s", Ratio: true},
			{Name: "handoffs/s", Ratio: true}, {Name: "most/fewest"}}
		if n == 1 {
			columns = columns[:2]
		}
		tables = append(tables, table(fmt.Sprint(n), fmt.Sprint(n, " processes"), columns, rows))
	}
	var idleRows, pauseRows []bench.Contender
	for _, kind := range []string{"blank", "attached", "holding"} {
		idleRows = append(idleRows, row(e, kind, func(r *run) ([]float64, error) { return r.idleCost(kind, *idlers) }))
	}
	for _, n := range []int{0, *held} {
		pauseRows = append(pauseRows, row(e, fmt.Sprint(n), func(r *run) ([]float64, error) { return r.pauses(n) }))
	}
	return e.Print(ctx, append(tables,
		table("idle", fmt.Sprint(*idlers, " idle processes"), []bench.Column{{Name: "private MB each"},
			{Name: "wake-ups/s each"}, {Name: "cycles/s of a busy one"}, {Name: "next acquire, ms"}}, idleRows),
		table("pause", "locks held", []bench.Column{{Name: "logs replaced"},
			{Name: "longest wait then, ms"}, {Name: "10 ms earlier"}}, pauseRows))...)
}

func table(name, title string, columns []bench.Column, rows []bench.Contender) bench.Table {
	return bench.Table{Name: name, Title: title, Columns: columns,
		Cases: func(context.Context) ([]bench.Case, error) { return []bench.Case{{Contenders: rows}}, nil }}
}
