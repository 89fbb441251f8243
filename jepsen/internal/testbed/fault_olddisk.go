//go:build linux

package testbed

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// returnOldDisk replaces a node with an empty copy of itself and later puts its old disk back. By
// then a second node has been partitioned and has crashed, and the third is down. If the old disk
// still had a vote, the first two nodes would form a quorum that lacks acknowledged entries. The
// old disk itself comes from an earlier replacement, which the second node might know better than
// the latest one.
func returnOldDisk(ctx context.Context, r *Rig, rng *rand.Rand) (undo func() error, hit string, err error) {
	order := rng.Perm(len(r.Nodes))
	replaced := r.Nodes[order[0]]
	late := r.Nodes[order[1]]
	others := order[2:]
	r.lead(ctx, late)
	if err := r.replace(ctx, replaced); err != nil {
		return r.restoreMembers, replaced.ID + " (failed)", nil
	}
	r.lead(ctx, r.Nodes[others[0]])
	before, err := r.stopAndCopy(replaced)
	if err != nil {
		return nil, "", err
	}
	if err := r.replace(ctx, replaced); err != nil {
		return func() error {
			return errors.Join(r.restoreMembers(), os.RemoveAll(before))
		}, replaced.ID + " (failed)", nil
	}
	reconnect := r.partition(late, rng)
	wait.For(ctx, nil, lateFor)
	after, err := r.stopAndCopy(replaced)
	if err != nil {
		return nil, "", errors.Join(err, reconnect())
	}
	late.kill()
	for _, i := range others {
		r.Nodes[i].stop(syscall.SIGKILL, 0)
	}
	err = errors.Join(replaced.disk.Restore(before), reconnect(), late.start(), replaced.start())
	return func() error {
		return errors.Join(r.restoreDisk(replaced, after), r.restoreMembers())
	}, replaced.ID + ", late " + late.ID, err
}

// lateFor is how long the partitioned node misses acknowledged entries.
const lateFor = 2 * time.Second
