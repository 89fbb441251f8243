//go:build linux

package testbed

import (
	"context"
	"errors"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// SwitchBetween names two builds of lockd. The older one forms the cluster. Nodes can then switch
// between the two, because the upgrade is never finalized. Call it before Start.
func (r *Rig) SwitchBetween(older, newer string) {
	r.older, r.newer = older, newer
	for _, n := range r.Nodes {
		n.Program = older
	}
}

func versionFaults() []Fault {
	possible := func(r *Rig) error {
		if r.newer == "" {
			return errors.New("a second build is needed: --workload versions")
		}
		return nil
	}
	return []Fault{
		{
			Name: "version-flapping", target: targetProcess, probe: possible,
			begin: changeVersions(randomNode),
		},
		{Name: "version-rollout", target: targetProcess, probe: possible, begin: changeVersions(all)},
	}
}

// changeVersions switches nodes between the older and the newer build until it is undone, using
// SIGKILL half of the time. Each node keeps its last version, so that later faults hit a
// mixed-version cluster.
func changeVersions(who selector) func(context.Context, *Rig, *rand.Rand) (func() error, string, error) {
	return func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
		ctx, stop := context.WithCancel(ctx)
		// later faults must not depend on the number of changes
		nodes, own := who(ctx, r, rng), rand.New(rand.NewPCG(rng.Uint64(), 0))
		ended := make(chan error)
		go func() {
			var err error
			for i := 0; ctx.Err() == nil && err == nil; i++ {
				signal := []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[own.IntN(2)]
				err = r.changeVersion(ctx, nodes[i%len(nodes)], signal)
				wait.For(ctx, nil, time.Duration(own.Int64N(int64(changePause))))
			}
			ended <- err
		}()
		return func() error {
			stop()
			return errors.Join(<-ended, r.Start())
		}, idsOf(nodes), nil
	}
}

// changeVersion restarts a node with the other build and waits up to readyTimeout for the cluster.
func (r *Rig) changeVersion(ctx context.Context, n *Node, end syscall.Signal) error {
	n.stop(end, stopTimeout)
	n.mu.Lock()
	if n.Program == r.newer {
		n.Program = r.older
	} else {
		n.Program = r.newer
	}
	n.mu.Unlock()
	if err := n.start(); err != nil {
		return err
	}
	ready, done := context.WithTimeout(ctx, readyTimeout)
	defer done()
	_ = r.Ready(ready) // another fault may prevent it
	return nil
}
