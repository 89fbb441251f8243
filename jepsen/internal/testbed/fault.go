//go:build linux

package testbed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"time"
)

// A Fault is a failure that affects the cluster until it is undone.
type Fault struct {
	Name   string
	target target
	// serves means that the cluster must keep serving clients once the fault has begun. Such a
	// fault lasts for servesFor, so that clients would notice an outage.
	serves bool
	// root means that a rootless rig cannot inject the fault.
	root bool
	// commands are the programs that the fault runs, and probe checks its other prerequisites.
	commands []string
	probe    func(r *Rig) error
	// begin injects the fault, and returns a function that undoes it and a description of its
	// target.
	begin func(ctx context.Context, r *Rig, rng *rand.Rand) (undo func() error, hit string, err error)
}

// A target is what a fault acts on, and determines the order of concurrent faults. Membership
// faults begin first and are undone last, because reverting them needs a working cluster. Slow
// disks come next, so that all other faults happen on top of them. Process faults precede the
// remaining disk faults, because a node with a hung disk can neither start nor stop.
type target int

const (
	targetMembers target = iota // can also take disks away
	targetSlow                  // the node keeps its disk
	targetProcess
	targetNetwork
	targetDisk // one at a time: two could take a quorum's disks
)

// takesDisk reports whether the fault can temporarily leave a node without its disk.
func (f Fault) takesDisk() bool { return f.target == targetDisk || f.target == targetMembers }

// Faults returns all faults. After any of them is undone, all nodes are running and their disks
// contain everything that they acknowledged, unless the fault is the loss of the whole cluster.
func Faults() []Fault {
	return slices.Concat(memberFaults(), operatorFaults(), processFaults(), versionFaults(), certificateFaults(),
		networkFaults(), diskFaults(), fsyncFaults(), slowFaults(), lossFaults())
}

// Possible returns nil if this host and cluster support the fault, or an error that says what is
// missing.
func (f Fault) Possible(r *Rig) error {
	if f.root && r.rootless {
		return fmt.Errorf("%s: %w", f.Name, ErrNeedsRoot)
	}
	for _, command := range f.commands {
		if _, err := exec.LookPath(command); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	if f.probe != nil {
		if err := f.probe(r); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return nil
}

// servesFor exceeds an election and the lifetime of anything that clients leave behind.
const servesFor = 18 * time.Second

// stopTimeout is how long a node may take to stop after SIGTERM.
const stopTimeout = 20 * time.Second
