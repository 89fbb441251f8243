//go:build linux

package testbed

import (
	"context"
	"errors"
	"math/rand/v2"
)

// fillDisks keeps disks full. When the space is released, the nodes must resume on their own: only
// those that exited are restarted.
func fillDisks(who selector) func(context.Context, *Rig, *rand.Rand) (func() error, string, error) {
	return func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
		var full []func() error
		giveBack := func() (err error) {
			for _, end := range full {
				err = errors.Join(err, end())
			}
			return err
		}
		nodes := who(ctx, r, rng)
		if !anyUp(nodes...) {
			return nil, "", errCannotAct
		}
		for _, n := range nodes {
			end, err := n.volume.Fill()
			if err != nil {
				return nil, "", errors.Join(err, giveBack())
			}
			full = append(full, end)
		}
		return func() error { return errors.Join(giveBack(), r.Start()) }, idsOf(nodes), nil
	}
}
