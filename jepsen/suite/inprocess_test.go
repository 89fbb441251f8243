//go:build linux

package suite

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
)

// The histories of a load pass. A busy host gets less done, so the load repeats until it has had
// every kind of result.
func TestMemoryBackend(t *testing.T) {
	kit.Large(t)
	b := mem.New()
	defer b.Close()
	other := b.Another()
	defer other.Close()
	backends := []backend.Backend{b, other}
	w := inProcess(t, func(ctx context.Context, r *Run) (*jepsen.Result, error) {
		return jepsen.RunLoad(ctx, &workload.Load{
			Seed: r.Seed, Clients: 8, Time: r.Time, Backends: backends, Pinned: len(backends),
			Names: workload.Names("mixed", fmt.Sprintf("%d/", r.Seed)), // each history needs unused names
			TTL:   600 * time.Millisecond, Wait: 100 * time.Millisecond, Timeout: 300 * time.Millisecond,
			RenameEvery: 500 * time.Millisecond,
		}, jepsen.LoadOptions{}), nil
	})
	seen := make(map[string]int)
	for min(seen["acquire ok"], seen["acquire fail"], seen["release ok"], seen["inspect ok"]) < 20 {
		outcome := requirePass(t.Context(), t, w, Options{Time: time.Second})
		answered := 0
		for _, o := range outcome.History() {
			seen[fmt.Sprintf("%s %s", o.Kind, o.Status)]++
			if o.Status != history.Unknown && o.Code != history.Unavailable { // no positions without a leader
				answered++
			}
		}
		assert.GreaterOrEqual(t, outcome.Witnessed, answered/2, "operations with a position")
	}
}

// Applications rely on the local leases of the Go client.
func TestEngine(t *testing.T) {
	kit.Large(t)
	machine := mem.New()
	defer machine.Close()
	w := inProcess(t, func(ctx context.Context, r *Run) (*jepsen.Result, error) {
		return jepsen.RunEngine(ctx, &workload.Engine{
			Resource: new(workload.Resource), Clock: history.HostClock, Work: 100 * time.Microsecond,
			Seed: r.Seed, Clients: 6, Time: r.Time, TTL: 600 * time.Millisecond, Name: "resource",
			Open: func(int) (backend.Backend, error) { return machine.Another(), nil },
		})
	})
	for holds := 0; holds < 10; { // a busy host gets less done
		outcome := requirePass(t.Context(), t, w, Options{Time: time.Second})
		assert.GreaterOrEqual(t, outcome.Outcomes["write ok"], outcome.Operations, "each hold writes")
		holds += outcome.Operations
	}
}
