package main

import (
	"context"

	"github.com/lockd-io/lockd/tools/bench/internal/harness"
)

// localTable compares an uncontended cycle of local://, without caching, with one of flock(2).
// lockd's figures include the load generator of lockd bench.
func localTable(e *harness.Env, now, before *build) harness.Table {
	t := trial{measure: func(ctx context.Context, b *build) ([]float64, error) {
		figures, err := hostLocal(ctx, b)
		if err != nil {
			return nil, err
		}
		return []float64{1e6 / figures[0]}, nil
	}}
	flock := harness.Contender{Name: "flock", Measure: func(context.Context) ([]float64, error) {
		return flockCycle(e.Duration)
	}}
	cases := func(context.Context) ([]harness.Case, error) {
		return []harness.Case{{Name: "1 process", Contenders: []harness.Contender{t.on(now), t.on(before), flock}}}, nil
	}
	columns := []harness.Column{{Name: "us/cycle", Ratio: true}}
	return harness.Table{Name: "local", Title: "local://", Columns: columns, Cases: cases}
}
