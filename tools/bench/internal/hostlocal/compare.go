// Package hostlocal compares lockapi/local with other host-local locks: flock(2), a robust mutex in
// shared memory, and SQLite. These locks exclude processes rather than goroutines, so its clients
// are processes that count in shared memory, which also verifies mutual exclusion.
package hostlocal

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// locks are the contenders. Those that are not in adapters are implemented in native/locks.c.
var locks = []struct {
	kind, name string
	shareable  bool // by several processes
}{
	{"lockd", "lockd, lockapi.Mutex", true},
	{"backend", "lockd, commands without a client", false},
	{"flock", "flock(2), from C", true},
	{"gofrs", "gofrs/flock, polling every ms", true},
	{"mutex", "robust pthread mutex, from C", true},
	{"append", "no lock: two appends to a file, from C", false},
	{"sqlite", "SQLite, rollback journal", true},
	{"sqlite-wal", "SQLite, WAL", true},
}

// Compare prints a table for each number of processes. It needs gcc and a tmpfs.
func Compare(ctx context.Context, e *bench.Env) error {
	e.Dir = "/dev/shm"
	if err := e.Parse(time.Second, "tables: 1, 2, 8 (processes)"); err != nil {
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
				rows = append(rows, contender(e, l.name, l.kind, n))
			}
		}
		columns := []bench.Column{{Name: "CPU us/cycle", Ratio: true}, {Name: "cycles/s", Ratio: true},
			{Name: "handoffs/s", Ratio: true}, {Name: "most/fewest"}}
		if n == 1 {
			columns = columns[:2]
		}
		tables = append(tables, table(fmt.Sprint(n), fmt.Sprint(n, " processes"), columns, rows))
	}
	return e.Print(ctx, tables...)
}

func table(name, title string, columns []bench.Column, rows []bench.Contender) bench.Table {
	return bench.Table{Name: name, Title: title, Columns: columns,
		Cases: func(context.Context) ([]bench.Case, error) { return []bench.Case{{Contenders: rows}}, nil }}
}
