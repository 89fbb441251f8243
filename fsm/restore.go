package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

// A new cluster can replace a lost one, from a backup of its state. No session survives, and what
// happened after the backup is unknown. The new cluster inherits only the ID counters, so that no
// ID repeats; etcd keys without a lease; stored values; jobs; holds without a session; and the IDs
// of earlier clusters, so that their clients accept it. It grants nothing during a grace period,
// since the lost cluster's clients might still consider their leases valid.
//
// A recovery is a sequence of OpRecover commands, numbered from 0 by Nonce.Lo, that each carry some
// of the keys. From the first one until GracePeriodEnd, client commands have no effect and get no
// response, so they are retried. The proposer should hold them back, but cannot catch them all:
// some might already be in the log, and a new leader accepts commands before it has applied its
// log.
//
// A cluster can be bootstrapped for a recovery. An OpRecover without a floor then comes first, and
// nothing is granted until a recovery completes.

// A recovery tracks the progress of a restore, so that each of its commands takes effect once.
type recovery struct {
	id       uint64 // Nonce.Hi of its commands; 0 if there was none
	next     uint64 // Nonce.Lo of the next one
	graceEnd api.Instant
	clusters []string // the predecessors; never modified in place
}

// GracePeriodEnd returns the time before which nothing is granted, because a lost cluster's clients
// might still hold their locks. It is 0 if there is no grace period, and the maximum Instant while
// a recovery is incomplete.
func (s *State) GracePeriodEnd() api.Instant { return s.recovery.graceEnd }

// Unrestored reports whether the cluster awaits a backup or has only part of one.
func (v *View) Unrestored() bool { return v.recovery.graceEnd == api.InstantMax }

// AwaitsBackup reports whether the cluster is to replace a lost one and no recovery has begun.
func (s *State) AwaitsBackup() bool { return s.recovery.id == 0 && s.recovery.graceEnd > 0 }

// Restored reports whether a recovery has completed, and the state has a predecessor.
func (s *State) Restored() bool {
	return s.recovery.id != 0 && s.recovery.graceEnd != api.InstantMax && len(s.recovery.clusters) > 0
}

// Predecessors returns the clusters that this one replaces, most recent first. The caller must not
// modify the slice.
func (s *State) Predecessors() []string { return s.recovery.clusters }

// Stores reports whether anything outlasts all sessions and a grace period: a stored value, a job,
// or a long hold without a session.
func (v *View) Stores() bool {
	for g := range v.grants.Ascend {
		if g.session != api.ReservedSession {
			break // ReservedSession sorts first
		}
		if g.isLongHold() {
			return true
		}
	}
	return v.stored.Len()+v.jobs.Len() > 0
}

// isLongHold reports whether a grant without a session lasts too long to be waited out.
func (g *grant) isLongHold() bool {
	return (g.kind == holderClient || g.kind == holderValue) && (g.span == 0 || g.span > coveredSpanMax)
}

// acceptsRecovery reports whether a recovery may begin. A state that has ever held or stored
// anything might belong to a live cluster that was named by mistake, however idle it is now. Force
// overrules only that: a recovery must neither stall a holder nor replace a newer record, such as
// the slot of a job's last run.
func (s *State) acceptsRecovery(force bool) bool {
	//fault:forced-restore-overwrites false
	if !s.isEmpty() {
		return false
	}
	return s.recovery.id == 0 && (force || !s.used)
}

// isEmpty reports whether nothing is held, awaited or stored.
func (s *State) isEmpty() bool {
	pairs, leases := s.space.Sizes()
	return s.locks.Len()+s.stored.Len()+s.jobs.Len()+pairs+leases == 0
}

// recover runs one step of a recovery. It changes nothing and returns StatusBusy if the state does
// not accept the recovery, or the step is out of order.
func (s *State) recover(c *api.Command) api.Result {
	r := &s.recovery
	begins := c.Nonce.Lo == 0
	switch {
	case r.id == c.Nonce.Hi && c.Nonce.Lo < r.next:
		return api.Result{Status: api.StatusOK} // a duplicate
	case begins && !s.acceptsRecovery(c.Force),
		!begins && (r.id != c.Nonce.Hi || c.Nonce.Lo != r.next || r.graceEnd != api.InstantMax):
		return api.Result{Status: api.StatusBusy}
	case c.AwaitsBackup():
		r.graceEnd = api.InstantMax
		return api.Result{Status: api.StatusOK}
	}
	if begins {
		s.beginRecovery(c)
	}
	r.next, r.graceEnd = c.Nonce.Lo+1, api.InstantMax
	if c.MaxHold != api.Forever {
		r.graceEnd = s.now.Add(c.MaxHold)
	}
	if values, ok := decodeInherited(c.Body, codec.StoredMark, codeStored); ok {
		s.inheritValues(values)
	} else if jobs, ok := decodeInherited(c.Body, codec.JobsMark, jobs.Code); ok {
		s.jobTable.Inherit(jobs)
	} else if holds, ok := decodeInherited(c.Body, codec.HoldsMark, codeCarriedHold); ok {
		//fault:restore-drops-holds skip
		s.carry(holds)
	} else if c.Body != "" {
		s.runKeyspace(c)
	}
	if c.MaxHold != api.Forever {
		//fault:carried-hold-never-ends skip
		s.timeCarriedHolds()
	}
	return api.Result{Status: api.StatusOK}
}

// beginRecovery moves all counters past the lost cluster's (I3).
func (s *State) beginRecovery(c *api.Command) {
	s.raiseCounters(c.Floor)
	s.gaps = []Gap{{To: s.lastToken}}
	s.recovery.id = c.Nonce.Hi
	s.recovery.addClusters(len(s.recovery.clusters), c.PastOrZero()) // after those it has superseded
	s.space.Forget((*keyspaceLocks)(s).Latest())
}

// endGracePeriod clears the grace period once it has passed.
func (s *State) endGracePeriod() {
	if s.recovery.graceEnd <= s.now {
		s.recovery.graceEnd = 0
	}
}

func (r *recovery) code(x *codec.Coder[[]byte]) {
	codec.Number(x, &r.id)
	codec.Number(x, &r.next)
	codec.Number(x, &r.graceEnd)
	codec.Texts(x, &r.clusters, codec.ClustersMax, codec.ClusterSizeMax)
}
