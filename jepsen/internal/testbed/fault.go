//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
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
	// target. It returns errCannotAct, and does nothing, if that would have no effect.
	begin func(ctx context.Context, r *Rig, rng *rand.Rand) (undo func() error, hit string, err error)
}

// errCannotAct means that another fault has taken the nodes down that a fault would act on, or that
// they are not ready for it yet.
var errCannotAct = errors.New("its targets are down")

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

// CheckSelection returns an error if no fault's name matches, or if all that do need root and the
// rig will be rootless.
func CheckSelection(only *regexp.Regexp, rootless bool) error {
	faults := slices.DeleteFunc(Faults(), func(f Fault) bool { return !only.MatchString(f.Name) })
	switch {
	case len(faults) == 0:
		return fmt.Errorf("no name matches %q", only)
	case rootless && !slices.ContainsFunc(faults, func(f Fault) bool { return !f.root }):
		return fmt.Errorf("%s: %w", faults[0].Name, ErrNeedsRoot)
	default:
		return nil
	}
}

// SelectFaults returns the faults whose names match and that the rig supports, or an error if there
// is none. impossible names the others, with a line for each reason.
func (r *Rig) SelectFaults(only *regexp.Regexp) (faults []Fault, impossible []string, err error) {
	if err := CheckSelection(only, r.rootless); err != nil {
		return nil, nil, err
	}
	names := make(map[string][]string) // by reason
	for _, f := range Faults() {
		if !only.MatchString(f.Name) {
			continue
		}
		if err := f.possible(r); err != nil {
			names[err.Error()] = append(names[err.Error()], f.Name)
		} else {
			faults = append(faults, f)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(names)) {
		impossible = append(impossible, strings.Join(names[reason], ", ")+": "+reason)
	}
	if len(faults) == 0 {
		return nil, nil, errors.New(strings.Join(impossible, "; "))
	}
	return faults, impossible, nil
}

// possible returns nil if this host and cluster support the fault, or an error that says what is
// missing.
func (f Fault) possible(r *Rig) error {
	if f.root && r.rootless {
		return ErrNeedsRoot
	}
	if err := findPrograms(f.commands...); err != nil || f.probe == nil {
		return err
	}
	return f.probe(r)
}

// servesFor exceeds an election and the lifetime of anything that clients leave behind.
const servesFor = 18 * time.Second

// stopTimeout is how long a node may take to stop after SIGTERM.
const stopTimeout = 20 * time.Second
