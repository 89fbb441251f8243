//go:build linux

package fleetbed

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// stuckAfter is when a wait fails. It is far above any delay of a fleet that works.
const stuckAfter = 90 * time.Second

// errBroken marks the errors that are the fleet's fault, and not this package's or the host's.
var errBroken = errors.New("the fleet is broken")

// await polls obstacle until it returns "". It fails if a replica has crashed.
func (f *Fleet) await(obstacle func() string) error {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if f.failed != nil {
			return f.failed
		}
		if i := slices.IndexFunc(f.all, (*Replica).hasCrashed); i >= 0 {
			return fmt.Errorf("%w: %v has exited on its own (%s)", errBroken, f.all[i], f.all[i].exit)
		}
		why := obstacle()
		if why == "" {
			return nil
		}
		if time.Since(began) > stuckAfter {
			return fmt.Errorf("%w: after %v, %s", errBroken, stuckAfter, why)
		}
	}
}

// AwaitReady waits until the replicas are ready, which does not mean that they have a cluster.
func (f *Fleet) AwaitReady(replicas ...*Replica) error {
	return f.await(func() string {
		if i := slices.IndexFunc(replicas, func(r *Replica) bool { return !r.State().Ready }); i >= 0 {
			return fmt.Sprintf("%v is not ready", replicas[i])
		}
		return ""
	})
}

// AwaitContact waits until a replica has heard of a cluster, and so has reported to it.
func (f *Fleet) AwaitContact(r *Replica) error {
	return f.await(func() string {
		if r.State().Cluster == "" {
			return fmt.Sprintf("%v knows of no cluster", r)
		}
		return ""
	})
}

// AwaitExit waits until only running replicas are left, and discards the other replicas' disks.
func (f *Fleet) AwaitExit() error {
	err := f.await(func() string {
		if i := slices.IndexFunc(f.all, func(r *Replica) bool { return r.stoppedAt != 0 && !r.hasExited() }); i >= 0 {
			return fmt.Sprintf("%v has not exited", f.all[i])
		}
		return ""
	})
	for _, r := range f.all {
		if err == nil && r.stoppedAt != 0 && r.disk != nil {
			err = r.TakeDisk().discard()
		}
	}
	return err
}

// Settle waits until every replica has been granted a lock again, and the fleet has all the voters
// that its size allows. With three or more replicas, it then tolerates a crash.
func (f *Fleet) Settle() error {
	if err := f.AwaitExit(); err != nil {
		return err
	}
	since, running := history.HostClock(), f.Running()
	return f.await(func() string {
		for _, r := range running {
			if s := r.State(); s.At < since || !s.Granted {
				return fmt.Sprintf("%v is granted no lock", r)
			}
		}
		return votersObstacle(running)
	})
}

// Cluster returns the ID of the cluster that has last granted a lock to the oldest running replica,
// or "" if there is none.
func (f *Fleet) Cluster() string {
	for _, r := range f.Running() {
		for _, s := range slices.Backward(r.journal()) {
			if s.Granted && s.Cluster != "" {
				return s.Cluster
			}
		}
	}
	return ""
}

// AwaitDemotion waits until a leader has all its voters without a replica.
func (f *Fleet) AwaitDemotion(r *Replica) error {
	others := slices.DeleteFunc(f.Running(), func(other *Replica) bool { return other == r })
	return f.await(func() string { return votersObstacle(others) })
}

func votersObstacle(running []*Replica) string {
	if len(running) == 0 {
		return ""
	}
	var members map[string]bool
	for _, r := range running {
		if s := r.State(); s.Leads() {
			members = s.Voters
		}
	}
	alive := slices.DeleteFunc(slices.Clone(running), func(r *Replica) bool { return !members[r.State().ID] })
	wanted := voters
	if len(running) < voters {
		wanted = 1
	}
	if len(alive) != wanted || len(members) != wanted {
		return fmt.Sprintf("the leader has %d voters, of which %d work (%s); want %d",
			len(members), len(alive), describe(alive), wanted)
	}
	return ""
}

// Refresh makes an idle replica report its state, and waits for that.
func (f *Fleet) Refresh(r *Replica) error {
	before := r.State().At
	r.signal(syscall.SIGHUP)
	return f.await(func() string {
		if r.State().At == before {
			return fmt.Sprintf("%v does not report", r)
		}
		return ""
	})
}
