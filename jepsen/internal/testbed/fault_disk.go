//go:build linux

package testbed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// PowerFailure names the fault in which all nodes lose their unsynced writes.
const PowerFailure = "power-failure"

// boltLog is the name of the log's only file on a node with --log-store boltdb.
const boltLog = "log.db"

func diskFaults() []Fault {
	return []Fault{
		{Name: PowerFailure, target: targetDisk, root: true,
			begin: func(_ context.Context, r *Rig, _ *rand.Rand) (func() error, string, error) {
				return r.Start, idsOf(r.Nodes), r.FailPower(r.Nodes...)
			}},
		{Name: "node-power-loss", target: targetDisk, root: true,
			begin: func(_ context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
				n := r.anyNode(rng)
				return r.Start, n.ID, r.FailPower(n)
			}},
		{Name: "node-full-disk", target: targetDisk, root: true, begin: fillDisks(randomNode)},
		{Name: "majority-full-disk", target: targetDisk, root: true, begin: fillDisks(majority)},
		{Name: "hung-disk", target: targetDisk, root: true, probe: canFreeze, begin: freezeDisk},
		{Name: "wiped-disk", target: targetDisk, begin: wipeDisk},
		damageFile("flipped-bit", func(path string, rng *rand.Rand) error {
			data, err := os.ReadFile(path)
			if err != nil || len(data) == 0 {
				return err
			}
			at := rng.IntN(min(len(data), 1<<20))
			for filepath.Base(path) == boltLog && data[at] == 0 { // most of that file is padding
				at = rng.IntN(len(data))
			}
			data[at] ^= 1 << rng.IntN(8)
			return os.WriteFile(path, data, 0o600)
		}),
		damageFile("truncated-file", func(path string, rng *rand.Rand) error {
			info, err := os.Stat(path)
			if err != nil {
				return err
			}
			return os.Truncate(path, rng.Int64N(info.Size()+1))
		}),
		damageFile("lost-file", func(path string, _ *rand.Rand) error { return os.Remove(path) }),
	}
}

// FailPower kills nodes and discards their unsynced writes. Call Start to restart them.
func (r *Rig) FailPower(nodes ...*Node) error {
	for _, n := range nodes {
		n.signal(syscall.SIGSTOP)
	}
	copies := make([]string, len(nodes))
	var err error
	for i, n := range nodes {
		if copies[i], err = n.volume.Snapshot(); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		n.kill()
	}
	for i, n := range nodes {
		if err := n.volume.Restore(copies[i]); err != nil {
			return err
		}
	}
	return nil
}

// freezeDisk blocks all writes and fsyncs until the fault is undone. A node that stalls for too
// long exits.
func freezeDisk(_ context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	n := r.anyNode(rng)
	if !anyUp(n) {
		return nil, "", errCannotAct
	}
	thaw, err := n.volume.Freeze()
	return func() error {
		if err := thaw(); err != nil {
			return err
		}
		return r.Start()
	}, n.ID, err
}

// stopAndCopy stops a node, syncs its disk and copies it.
func (r *Rig) stopAndCopy(n *Node) (before string, err error) {
	n.stop(syscall.SIGTERM, stopTimeout)
	if err := n.disk.Sync(); err != nil {
		return "", err
	}
	return n.disk.Snapshot()
}

// restoreDisk reverts a node's disk to a copy.
func (r *Rig) restoreDisk(n *Node, before string) error {
	n.kill()
	if err := n.disk.Restore(before); err != nil {
		return err
	}
	return r.Start()
}

// wipeDisk restarts a node under the same ID with an empty disk. The cluster must not admit it.
// Undoing the fault restores the old disk.
func wipeDisk(_ context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	n := r.anyNode(rng)
	before, err := r.stopAndCopy(n)
	if err != nil {
		return nil, n.ID, err
	}
	if err := os.RemoveAll(n.DataDir()); err != nil {
		return nil, n.ID, err
	}
	return func() error { return r.restoreDisk(n, before) }, n.ID, n.start()
}

// damageFile stops a node, corrupts one of its files, and restarts it. If the node refuses to run,
// its old disk is restored. Otherwise it keeps the damaged disk, which holds what it has
// acknowledged since.
func damageFile(name string, damage func(path string, rng *rand.Rand) error) Fault {
	return Fault{Name: name, target: targetDisk,
		begin: func(_ context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
			n := r.anyNode(rng)
			before, err := r.stopAndCopy(n)
			if err != nil {
				return nil, n.ID, err
			}
			var files []string
			err = filepath.WalkDir(n.DataDir(), func(path string, entry os.DirEntry, err error) error {
				if err == nil && entry.Type().IsRegular() && entry.Name() != "lock" {
					files = append(files, path)
				}
				return err
			})
			if err != nil || len(files) == 0 {
				return nil, n.ID, fmt.Errorf("no files: %w", err)
			}
			file := files[rng.IntN(len(files))]
			bolt := filepath.Join(n.DataDir(), "log", boltLog)
			if slices.Contains(files, bolt) && rng.IntN(3) > 0 { // the other files are the same with both stores
				file = bolt
			}
			if err := damage(file, rng); err != nil {
				return nil, n.ID, err
			}
			return func() error {
				n.awaitOpened(stopTimeout)
				if n.Running() {
					return os.RemoveAll(before)
				}
				return r.restoreDisk(n, before)
			}, n.ID + " " + filepath.Base(file), n.start()
		}}
}
