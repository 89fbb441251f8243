package autopilot

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport"
)

// Readiness tells a deployment when it may stop the next old replica, and nothing else. So a new
// replica holds it up only where that protects a cluster: while it could not take over a vote. It
// must not wait for a cluster that cannot form before the deployment has ended, such as next to old
// pods without lockd, or next to a release that crashes.

// lookFor is how long a replica that discovery lists looks for a cluster, in intervals. Until it is
// listed, its answers are from a cache, and might omit the cluster too.
const lookFor = 10

// Unready says why this replica should hold up a deployment, or returns "". The node remembers that
// it has been ready, and stays so.
func (s *State) Unready() string {
	if roster := s.Attached(); roster != nil {
		return s.unreadyIn(roster)
	}
	if s.roster != nil && s.unreadyIn(s.roster) == "" {
		return "" // its leader was lost while it only had to run a little longer
	}
	//fault:rejected-replica-is-ready false
	if why := s.rejection(); why != "" {
		return why
	}
	if why := s.tooOld(); why != "" {
		return why
	}
	looked := s.now - s.leaderAt // an election must not let an unsound replica through
	if !s.cluster.Known() {      // a failed lookup is no evidence that there is none
		looked = min(looked, s.now-s.discovery.answered)
	}
	mightBeStale := !s.cluster.Known() && looked < listingLag*s.Interval && !s.hasBeenListed(lookFor)
	if looked < lookFor*s.Interval || mightBeStale {
		return "looking for a cluster: " + cmp.Or(s.Waiting(), "waiting for the leader's first report")
	}
	return ""
}

// unreadyIn is Unready for a replica of a working cluster.
func (s *State) unreadyIn(roster *Roster) string {
	own, isMember := find(roster.Members, s.Self)
	why := s.unsoundIn(roster)
	// A member that restarts while DNS is down must not take its program out of service.
	failure := s.lookupFailure()
	inOutage := s.Resumed && failure != nil && !dnscache.IsNoSuchName(failure)
	switch {
	//fault:unsound-replica-ready false
	case why != "":
		return "this replica cannot take a vote: " + why
	//fault:previous-process-makes-ready false
	case isMember && (!own.Alive || !s.reached):
		return "this replica cannot take a vote: the leader has not reached it at " + s.Address
	case !own.Voter && s.now < (stableAfter+1)*s.Interval: // the leader needs a report that shows it
		return "this replica cannot take a vote yet: it has just started"
	//fault:wrong-peers-roll-out false
	case !s.discovery.proven && !inOutage: // a fleet of such replicas could not find its next ones
		return "this replica's discovery has listed no replica: " + s.viewObstacle()
	}
	return ""
}

// hasBeenListed reports whether the view has included this replica for that many intervals.
func (s *State) hasBeenListed(intervals time.Duration) bool {
	for _, address := range s.discovery.view {
		if s.owns(address) && s.now-s.discovery.listings[address].since >= intervals*s.Interval {
			return true
		}
	}
	return false
}

// rejection describes a listed address at which lockd rejects this replica, or returns "". Once a
// leader has accepted this replica, it is the other one that is wrong.
func (s *State) rejection() string {
	if s.reached || s.roster != nil {
		return ""
	}
	for _, address := range s.discovery.view {
		if err := s.discovery.listings[address].failure; isRejection(err) {
			return fmt.Sprintf("lockd at %s, which discovery lists, rejects this replica: %v", address, rootCause(err))
		}
	}
	return ""
}

// isRejection reports whether a call has reached lockd with another key, name or format version. A
// refused connection proves nothing.
func isRejection(err error) bool {
	return errors.Is(err, certs.ErrFleetKey) || errors.Is(err, transport.ErrKey) || errors.Is(err, api.ErrFormat)
}

// rootCause omits the address that a dial's error repeats.
func rootCause(err error) error {
	if problem, is := errors.AsType[*pki.Problem](err); is {
		return problem
	}
	return err
}
