package main

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// stores compares a cluster that keeps its log in BoltDB with one that uses the default store.
func stores(ctx context.Context, e *bench.Env) error {
	if err := e.Parse(4*time.Second, "tables: stores"); err != nil {
		return err
	}
	cases := func(ctx context.Context) ([]bench.Case, error) {
		cases := []bench.Case{{Name: "1 client"}, {Name: "64 clients"}, {Name: "1,024 clients"}}
		for _, store := range []string{"boltdb", "wal"} {
			flags := func(*bench.Server) []string { return []string{"--log-store", store} }
			nodes, err := e.Start(ctx, bench.Lockd(e.Lockd, flags))
			if err != nil {
				return nil, err
			}
			b := &build{Env: e, name: store, binary: e.Lockd, nodes: nodes}
			for i, clients := range []string{"1", "64", "1024"} {
				t := trial{measure: native(false, "--clients", clients)}
				cases[i].Contenders = append(cases[i].Contenders, t.on(b))
			}
		}
		return cases, nil
	}
	columns := []bench.Column{{Name: "cycles/s", Ratio: true}, {Name: "CPU time of the nodes per cycle, us"}}
	return e.Print(ctx, bench.Table{Name: "stores", Columns: columns, Cases: cases})
}
