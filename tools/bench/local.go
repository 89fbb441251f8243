package main

import (
	"context"

	"github.com/lockd-io/lockd/internal/harness/bench"
)

// localTable compares an uncontended cycle of local://, without caching, with one of flock(2).
// lockd's figures include the load generator of lockd bench.
func localTable(e *bench.Env, now, before *build) bench.Table {
	t := trial{measure: func(ctx context.Context, b *build) ([]float64, error) {
		figures, err := hostLocal(ctx, b)
		if err != nil {
			return nil, err
		}
		return []float64{1e6 / figures[0]}, nil
	}}
	flock := bench.Contender{Name: "flock", Measure: func(context.Context) ([]float64, error) {
		return flockCycle(e.Duration)
	}}
	cases := func(context.Context) ([]bench.Case, error) {
		return []bench.Case{{Name: "1 process", Contenders: []bench.Contender{t.on(now), t.on(before), flock}}}, nil
	}
	columns := []bench.Column{{Name: "us/cycle", Ratio: true}}
	return bench.Table{Name: "local", Title: "local://", Columns: columns, Cases: cases}
}
