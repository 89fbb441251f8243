//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// These faults lose acknowledged entries and reset the nodes' journals. No operator intervenes.
const (
	AllDisksLost = "all-disks-lost"
	AllDisksOld  = "all-disks-old"
)

// copyAgeMin: the cluster serves for up to three times this long after its disks were copied. Many
// sessions in such a copy still have a live client.
const copyAgeMin = 2 * time.Second

// AllowStateLoss enables AllDisksLost and AllDisksOld. Set OnStateLost before they are injected.
func (r *Rig) AllowStateLoss() { r.mayLoseState = true }

func lossFaults() []Fault {
	possible := func(r *Rig) error {
		if !r.mayLoseState {
			return errors.New("the checker must expect it: --workload loss")
		}
		return nil
	}
	return []Fault{
		{Name: AllDisksLost, target: targetMembers, probe: possible, serves: true, begin: loseDisks},
		{Name: AllDisksOld, target: targetMembers, probe: possible, serves: true, begin: rollBackDisks},
	}
}

// loseDisks restarts all nodes on empty disks, with the flags of their first start.
func loseDisks(ctx context.Context, r *Rig, _ *rand.Rand) (func() error, string, error) {
	return r.Start, idsOf(r.Nodes), r.loseState(ctx, time.Time{}, func(n *Node) error {
		err := n.wipe()
		n.joins = false
		return err
	})
}

func rollBackDisks(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	hit, err := r.RollBack(ctx, func() error {
		wait.For(ctx, nil, copyAgeMin+time.Duration(rng.Int64N(int64(2*copyAgeMin))))
		return nil
	})
	return r.Start, hit, err
}

// RollBack copies all disks, lets the cluster continue while meanwhile runs, and then restarts it
// from the copies. It returns a description of them. OnStateLost must be set.
func (r *Rig) RollBack(ctx context.Context, meanwhile func() error) (hit string, err error) {
	copies, copied, err := r.copyDisks()
	if err != nil {
		return "", err
	}
	if err := r.awaitRecovery(ctx); err != nil {
		return "", err
	}
	if err := meanwhile(); err != nil {
		return "", err
	}
	hit = fmt.Sprintf("%s, %.1f s old", idsOf(r.Nodes), time.Since(copied).Seconds())
	return hit, r.loseState(ctx, copied, func(n *Node) error { return n.disk.Restore(copies[n]) })
}

// copyDisks copies all disks while the nodes are paused, and returns a time during that pause.
func (r *Rig) copyDisks() (copies map[*Node]string, at time.Time, err error) {
	for _, n := range r.Nodes {
		n.signal(syscall.SIGSTOP)
		defer n.signal(syscall.SIGCONT)
	}
	copies = make(map[*Node]string)
	for _, n := range r.Nodes {
		// The signal takes effect later, and a directory that still changes cannot be copied.
		if err := n.Pause(); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return nil, at, err
		}
		if copies[n], err = n.disk.Snapshot(); err != nil {
			return nil, at, err
		}
	}
	return copies, time.Now(), nil
}

// loseState kills all nodes, changes their disks, restarts them, and waits until they serve.
func (r *Rig) loseState(ctx context.Context, copied time.Time, changeDisk func(*Node) error) error {
	for _, n := range r.Nodes {
		n.signal(syscall.SIGKILL)
	}
	for _, n := range r.Nodes {
		n.kill()
	}
	r.OnStateLost(copied)
	for _, n := range r.Nodes {
		if err := errors.Join(changeDisk(n), os.Remove(n.Journal)); err != nil {
			return err
		}
	}
	if err := r.Start(); err != nil {
		return err
	}
	return r.awaitRecovery(ctx)
}

func (r *Rig) awaitRecovery(ctx context.Context) error {
	ctx, done := context.WithTimeout(ctx, repairTimeout)
	defer done()
	return r.Ready(ctx)
}
