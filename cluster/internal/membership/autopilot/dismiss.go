package autopilot

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A fixed list of addresses keeps naming a dead host, so F2 can stop a new fleet forever. An
// operator can tell one replica that the silent addresses are dead. That replica dismisses them,
// and forms the cluster itself. It tells no other replica, so all of those remain bound by F2.
//
// # Safety
//
// Invariant: one dismissal forms at most one cluster, and exempts only addresses that have stayed
// silent since. That cluster waits for leases as if a cluster had been lost at those addresses.
//
// Assumptions:
//
//   - The operator's word is not used for a later outage. Enforced by [State.isDismissed], which
//     lets it expire, and by [State.adopt]. It is never stored.
//   - A replica that runs has time to respond. Enforced by [State.obstacle].
//   - An old cluster that returns at the silent addresses yields to the new one, whatever their
//     sizes. Enforced by [Pilot.form], [State.judge] and [State.defectsTo], if the founder's clock
//     is past the old cluster's creation. Until they meet, left to the user: "Delete a dead host's
//     directory" in docs/reference/fleet.md.
//   - No cluster runs at the silent addresses. Left to the user: "After a restore" in
//     docs/reference/disasters.md.

// A dismissal is an operator's word that some listed addresses are dead.
type dismissal struct {
	at        time.Duration
	addresses map[string]bool // one is deleted when it responds, or rejects a call
}

func (d *dismissal) covers(addresses map[string]bool) bool {
	for address := range addresses {
		if !d.addresses[address] {
			return false
		}
	}
	return true
}

// DismissSilent lets this replica, which knows of no cluster, form one without the listed addresses
// that do not respond. A cluster might have run there, so nothing is granted for the time quiet.
// standIn is a new ID, which stands for that cluster. After an error nothing has changed. Repeating
// it neither delays the cluster nor adds an Ending, which would displace a real one.
func (s *State) DismissSilent(standIn member.ClusterID, quiet time.Duration) error {
	silent, err := s.dismissible()
	if err != nil {
		return fmt.Errorf("this replica knows of no cluster, and cannot form one: %w", err)
	}
	//fault:repeated-dismissal-starts-over false
	if s.dismissal.covers(silent) {
		if !s.dismisses() {
			s.dismissal.at = s.now
		}
		return nil
	}
	s.dismissal = dismissal{at: s.now, addresses: silent}
	var e member.Ending
	if len(s.endings) > 0 {
		e = s.endings[0].Ending // the youngest Ending decides the successor's level
	}
	e.Cluster, e.Quiet = standIn.After(e.Cluster), quiet
	//fault:dismissal-skips-the-wait skip
	s.End(e)
	return nil
}

// dismissible returns the addresses that have not responded recently. It fails if this replica
// could not form a cluster without them either.
func (s *State) dismissible() (map[string]bool, error) {
	if s.within(max(s.leaderAt, s.awake), deadAfter) {
		return nil, fmt.Errorf("it has looked for one for less than %v: retry in a few seconds", deadAfter*s.Interval)
	}
	if why := s.veto(); why != "" {
		return nil, errors.New(why)
	}
	silent, replicas := make(map[string]bool), 1
	for _, address := range s.others() {
		failure := s.discovery.listings[address].failure
		if isRejection(failure) {
			return nil, fmt.Errorf("lockd runs at %s, and rejects it: %w", address, rootCause(failure))
		}
		if failure == nil { // in a large fleet, it might not have been called yet
			replicas++
		}
		if c := s.contacts[address]; failure != nil || c == nil || !s.within(c.at, freshFor) {
			silent[address] = true
		}
	}
	switch {
	case len(silent) == 0:
		return nil, fmt.Errorf("every listed address responds (%s)", s.Waiting())
	case replicas < s.MinReplicas:
		return nil, errors.New(s.tooFew(replicas))
	}
	return silent, nil
}

// dismisses reports whether a dismissal is in effect.
func (s *State) dismisses() bool {
	//fault:dismissal-never-expires false
	if !s.within(s.dismissal.at, forgetAfter) {
		return false
	}
	return len(s.dismissal.addresses) > 0
}

func (s *State) isDismissed(address string) bool {
	return s.dismisses() && s.dismissal.addresses[address]
}
