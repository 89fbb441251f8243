package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

// planted checks that each test that names a fault passes without the fault and fails with it.
func (r *runner) planted(ctx context.Context) error {
	faults, err := overlay.Faults(r.root)
	if err != nil {
		return err
	}
	maps.DeleteFunc(faults, func(name string, f *overlay.Fault) bool {
		return len(f.Tests) == 0 || !r.only.MatchString(name)
	})
	if len(faults) == 0 {
		return fmt.Errorf("no fault with a test matches %q", &r.only)
	}
	names := slices.Sorted(maps.Keys(faults))
	var mutants []overlay.Mutant
	packages := map[string]bool{}
	baselines := map[overlay.Test]func() result{}
	for _, name := range names {
		mutants = append(mutants, faults[name].Mutant)
		for _, t := range faults[name].Tests {
			packages[t.Package] = true
			baselines[t] = sync.OnceValue(func() result {
				return r.test(ctx, r.binaries[t.Package], t, baselineTimeout)
			})
		}
	}
	r.tags = "external,long" // some of the tests need redis-server, or run only nightly
	if err := r.build(ctx, mutants, slices.Sorted(maps.Keys(packages))); err != nil {
		return err
	}
	var missed atomic.Int32
	r.each(ctx, len(names), func(i int) {
		for _, t := range faults[names[i]].Tests {
			outcome := "detected"
			if err := r.plant(ctx, i, t, baselines[t]()); err != nil {
				missed.Add(1)
				outcome = "NOT DETECTED: " + err.Error()
			}
			fmt.Fprintf(r.out, "%-28s %s %s: %s\n", names[i], t.Package, t.Name, outcome)
		}
	})
	if n := missed.Load(); n > 0 || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%d tests did not detect their fault", n))
	}
	fmt.Fprintf(r.out, "all %d faults were detected\n", len(names))
	return nil
}

// plant returns why a test does not detect fault i, or nil if it does.
func (r *runner) plant(ctx context.Context, i int, t overlay.Test, baseline result) error {
	if baseline.err != nil {
		return fmt.Errorf("the test fails without the fault: %w\n%s", baseline.err, baseline.output)
	}
	binary, err := r.activate(ctx, t.Package, i)
	if err != nil {
		return err
	}
	defer os.Remove(binary)
	if !r.detects(ctx, binary, t, baseline.took) {
		return errors.New("the test passes")
	}
	return nil
}
