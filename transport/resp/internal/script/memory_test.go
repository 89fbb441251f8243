//go:build linux && !race

package script_test

// The race detector makes a worker's memory use meaningless.

import (
	"context"
	"sync"
	"testing"
)

// Scripts that need more keys do not wait in the worker, where their memory would add up until it
// is killed.
func TestNoScriptWaitsInWorker(t *testing.T) {
	r := start(t, nil)
	var all sync.WaitGroup
	for range 300 {
		all.Go(func() {
			if got := newClient(r).eval(context.Background(),
				"local s = string.rep('x', 1000000) redis.call('get', 'other') return #s", nil); got != int64(1000000) {
				t.Errorf("got %v; want 1000000", got)
			}
		})
	}
	all.Wait()
	if c := r.Counts(); c.TooLarge > 0 {
		t.Errorf("%d workers had too much memory", c.TooLarge)
	}
}
