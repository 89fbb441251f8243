package fsm

import "slices"

// A new cluster can take the place of one that was lost, with a backup of its state. Nothing that was held then is held now, and
// what happened after the backup is not known. So these are taken over: the numbers, of which none may come again; the
// keys that etcd's clients had written for good, and the values of locks; the names of the clusters before, so that their clients find this one; and caution.
// For a while nothing is granted, since clients of the lost cluster may still believe that they hold their locks.
//
// A recovery is a sequence of OpRecover commands, numbered by Nonce.Lo from 0. Each has a part of the keys. From the first one until Quiet,
// commands of clients have no effect and get no answer, so that they are sent again. Whoever orders the log should keep them back, but
// cannot keep back all: some may be in the log already, and a new leader takes commands before it has applied its log.
//
// A cluster can be founded for a recovery. Then an OpRecover without an epoch comes first: nothing is granted until there was a recovery.

// A Past has the last numbers of a cluster that was lost.
type Past struct {
	// Epoch is that of the new cluster: greater than any that the service has ever had, also after the backup, so that no token is
	// given twice. The state cannot know the greatest one; an operator must.
	Epoch   Epoch
	Session SessionID
	Grant   GrantID
	Waiter  WaiterID
	// Clusters are the ids of those that were lost, the latest first. Their clients may use this one in their place.
	Clusters []string
}

const (
	// clustersMax is how many lost clusters are remembered. A client that has seen none of the last ones must be started anew.
	clustersMax = 16
	// clusterSizeMax is more than the text of an id has.
	clusterSizeMax = 64
)

func (c *Command) past() (p Past) {
	if c.Past != nil {
		p = *c.Past
	}
	return p
}

func (c *Command) codePast(x *coder[string]) {
	p := c.past()
	number(x, &p.Epoch)
	number(x, &p.Session)
	number(x, &p.Grant)
	number(x, &p.Waiter)
	texts(x, &p.Clusters, clustersMax, clusterSizeMax)
	if x.reads {
		c.Past = &p
	}
}

// After returns the past of a cluster that takes the place of the one with this id.
func (p Past) After(cluster string) Past {
	p.Clusters = append([]string{cluster}, p.Clusters[:min(len(p.Clusters), clustersMax-1)]...)
	return p
}

// A recovery is what the state keeps of one, so that each of its commands has effect once.
type recovery struct {
	id       uint64 // Nonce.Hi of its commands; 0 if there was none
	next     uint64 // Nonce.Lo of the next one
	quiet    Instant
	clusters []string // Past.Clusters; never changed in place
}

// GracePeriodEnd tells until when nothing may be granted, because clients of a lost cluster may still hold their locks; 0 if there is no
// reason to wait, and the greatest Instant while a recovery is not complete.
func (s *State) GracePeriodEnd() Instant { return s.recovery.quiet }

// Unrestored tells whether the cluster waits for a backup, or has only a part of it.
func (v *View) Unrestored() bool { return v.recovery.quiet == instantMax }

// AwaitsBackup tells whether nothing is granted because the cluster is to take the place of a lost one, and no recovery has begun.
func (s *State) AwaitsBackup() bool { return s.recovery.id == 0 && s.recovery.quiet > 0 }

// Predecessors lists the clusters whose place this one has taken, the latest first. Do not change it.
func (s *State) Predecessors() []string { return s.recovery.clusters }

// isUnused tells whether nothing is held, waited for or stored.
func (s *State) isUnused() bool {
	pairs, leases := s.space.Sizes()
	return s.locks.Len() == 0 && s.stored.Len() == 0 && pairs == 0 && leases == 0
}

// recover runs one command of a recovery. The status is StatusBusy if the state is in use, or another recovery was begun, and
// StatusInvalid if the epoch is not a later one; then nothing was changed.
func (s *State) recover(c *Command) Result {
	r := &s.recovery
	begins, past := c.Nonce.Lo == 0, c.past()
	switch {
	case r.id == c.Nonce.Hi && c.Nonce.Lo < r.next:
		return Result{Status: StatusOK} // it comes again
	case begins && (r.id != 0 || !s.isUnused()), !begins && (r.id != c.Nonce.Hi || c.Nonce.Lo != r.next || r.quiet != instantMax):
		return Result{Status: StatusBusy}
	case past.Epoch == 0:
		r.quiet = instantMax // begin to wait for one
		return Result{Status: StatusOK}
	case begins && past.Epoch <= s.epoch:
		return Result{Status: StatusInvalid}
	}
	if begins {
		r.id, s.epoch = c.Nonce.Hi, past.Epoch // I3: all tokens are greater from here on
		s.lastSession, s.lastGrant, s.lastWaiter = max(s.lastSession, past.Session), max(s.lastGrant, past.Grant), max(s.lastWaiter, past.Waiter)
		r.clusters = slices.Clone(past.Clusters)
		s.space.Forget((*places)(s).Latest()) // or those who watch a key of the lost cluster would wait for ever
	}
	r.next, r.quiet = c.Nonce.Lo+1, instantMax
	if c.MaxHold != Forever {
		r.quiet = s.now.Add(c.MaxHold)
	}
	if values, ok := decodeStored(c.Body); ok {
		s.inherit(values)
	} else if c.Body != "" {
		s.runKeyspace(c)
	}
	return Result{Status: StatusOK}
}

// endQuiet notes that the time is over in which nothing is granted.
func (s *State) endQuiet() {
	if s.recovery.quiet <= s.now {
		s.recovery.quiet = 0
	}
}

func (r *recovery) code(x *coder[[]byte]) {
	number(x, &r.id)
	number(x, &r.next)
	number(x, &r.quiet)
	texts(x, &r.clusters, clustersMax, clusterSizeMax)
}
