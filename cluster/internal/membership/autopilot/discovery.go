package autopilot

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/dnscache"
)

// Discovery can be stale, can return only some addresses at a time, and can list other programs or
// a load balancer. So a replica checks what it says, and draws no conclusion that lasts.

// Periods of discovery, in intervals.
const (
	// listedFor is how long a lookup counts as recent.
	listedFor = 4
	// viewFor is how long an address stays in the view after an answer has listed it. Route 53
	// returns eight addresses at a time.
	viewFor = 8
	// listingLag is how long discovery can take to follow a change. Kubernetes caches for 30 s.
	listingLag = 40
)

// An Ownership says what makes an address this replica's own.
type Ownership uint8

const (
	// Foreign means that nothing does, even if a call to it has reached this replica.
	Foreign Ownership = iota
	// Advertised means that the configuration says so. Other replicas' might say the same.
	Advertised
	// Local means that the replica listens there, on one of its host's interfaces.
	Local
)

// discovery is what discovery has listed.
type discovery struct {
	listings map[string]*listing
	view     []string      // the addresses listed within viewFor, sorted; replaced, never modified
	err      error         // of the last lookup
	at       time.Duration // when it ended
	lag      time.Duration // twice what it took, if it listed anything; see listedWithin
	unbroken time.Duration // since when lookups have succeeded, without a gap or a pause
	answered time.Duration // since when none has failed, or forever. "No such name" is an answer
	proven   bool          // it has listed this replica, or another one that has responded

	shared   string // the last address that has led to several replicas
	sharedAt time.Duration
}

// A listing is what a replica knows of an address that discovery has listed.
type listing struct {
	ownership   Ownership
	since       time.Duration // when it entered the view
	last        time.Duration // the start of the last lookup that listed it
	appeared    time.Duration // when it was last new, so that a new process might be there; or never
	failure     error         // of the last call
	reachedSelf bool          // a call to it has reached this replica
}

// listedWithin is State.within for the times of lookups, and allows for slow ones. An answer is as
// old as its lookup took, and the next one arrives as much later.
func (s *State) listedWithin(t time.Duration, intervals time.Duration) bool {
	return s.within(t+s.discovery.lag, intervals)
}

var errOverdue = errors.New("it has not responded")

// lookupFailure returns the error of the last lookup, or errOverdue if the next is late.
func (s *State) lookupFailure() error {
	if s.discovery.err == nil && !s.listedWithin(max(s.discovery.at, s.awake), listedFor) {
		return errOverdue
	}
	return s.discovery.err
}

// NeedsLookups reports whether this replica should poll discovery. A spare with a leader need not,
// once it knows that its discovery and its advertised address work.
func (s *State) NeedsLookups() bool {
	return s.isMember() || s.Attached() == nil || !s.discovery.proven || !s.reached
}

// Listed records the result of a lookup that began at the time asked. After an error, the answer
// can be partial.
func (s *State) Listed(asked time.Duration, answer map[string]Ownership, err error) {
	d := &s.discovery
	d.lag = 0
	if len(answer) > 0 {
		d.lag = 2 * (s.now - asked)
	}
	for address, ownership := range answer {
		s.list(asked, address, ownership)
	}
	//fault:unlisted-replica-forms false
	if err != nil || d.err != nil || !s.listedWithin(d.at, listedFor) {
		d.unbroken = s.now
	}
	d.answered = min(d.answered, s.now)
	//fault:failed-lookup-is-an-answer false
	if err != nil && !dnscache.IsNoSuchName(err) {
		d.answered = forever
	}
	d.err, d.at = err, s.now
	maps.DeleteFunc(d.listings, func(_ string, l *listing) bool { return !s.listedWithin(l.last, forgetAfter) })
	d.view = nil
	for address, l := range d.listings {
		recent := l.last == asked
		//fault:view-is-last-answer skip
		recent = recent || s.listedWithin(l.last, viewFor)
		if recent {
			d.view = append(d.view, address)
		}
	}
	slices.Sort(d.view)
}

func (s *State) list(asked time.Duration, address string, ownership Ownership) {
	d := &s.discovery
	l := d.listings[address]
	if l == nil {
		l = &listing{last: never, appeared: never}
		d.listings[address] = l
	}
	// In a large fleet, capped answers omit some address all the time. A replica that has responded
	// throughout is not news. But this replica cannot be found while it is omitted itself.
	c := s.contacts[address]
	if !s.listedWithin(l.last, viewFor) && (l.last == never || c == nil || !s.within(c.at, forgetAfter)) {
		l.since = s.now
	}
	if !s.listedWithin(l.last, listedFor) && s.listedWithin(d.at, listedFor) {
		l.appeared = s.now
	}
	l.ownership, l.last = ownership, asked
	d.proven = d.proven || c != nil || s.owns(address)
}

// ownership returns what makes an address this replica's, as of the last lookup that listed it.
func (s *State) ownership(address string) (o Ownership) {
	if l := s.discovery.listings[address]; l != nil {
		o = l.ownership
	}
	if address == s.Address {
		return max(o, Advertised)
	}
	return o
}

func (s *State) owns(address string) bool { return s.ownership(address) != Foreign }

// ReachedSelf records that a call to an address has reached this replica. That does not make the
// address its own: the next call might reach another replica.
func (s *State) ReachedSelf(address string, ownership Ownership) {
	if l := s.discovery.listings[address]; l != nil {
		l.ownership, l.reachedSelf, l.failure = ownership, true, nil
	}
	//fault:balanced-address-is-own false
	//fault:shared-address-unnoticed false
	if ownership == Foreign {
		s.share(address)
	}
}

// hasReachedSelf reports whether a call to a listed address has ever reached this replica.
func (s *State) hasReachedSelf(address string) bool {
	l := s.discovery.listings[address]
	return l != nil && l.reachedSelf
}

// checkAlternation notices that a report shows two replicas at one address. A process that
// succeeds another is not one, and neither is a late message from its predecessor.
func (s *State) checkAlternation(address string, r *ReplicaReport) {
	c := s.contacts[address]
	alternates := c != nil && c.Ref != r.Ref && s.within(c.at, freshFor) &&
		min(c.Uptime, r.Uptime) > (freshFor+settleFor)*s.Interval
	//fault:shared-address-unnoticed false
	if alternates || s.owns(address) {
		s.share(address)
	}
}

func (s *State) share(address string) { s.discovery.shared, s.discovery.sharedAt = address, s.now }

// sharing describes an address that has recently led to several replicas, or returns "".
func (s *State) sharing() string {
	d := &s.discovery
	if d.shared == "" || !s.within(d.sharedAt, forgetAfter) {
		return ""
	}
	if s.owns(d.shared) {
		return fmt.Sprintf("several replicas use the address %s: each must advertise an address of its own", d.shared)
	}
	return fmt.Sprintf("%s is a load balancer or a translated address, not one replica's own: discovery must list "+
		"the replicas themselves, as a Kubernetes Service does with clusterIP: None; behind NAT, set Advertise", d.shared)
}

// Redials reports whether a call needs a new connection. A load balancer shows only in those.
func (s *State) Redials(address string) bool {
	return s.owns(address) || !s.hasLeader() && !s.listsSelf()
}

// silence describes a listed address that has not responded.
func (d *discovery) silence(address string) string {
	text := fmt.Sprintf("no response from %s, which discovery lists and which might belong to a cluster", address)
	err := d.listings[address].failure
	if network, ok := errors.AsType[*net.OpError](err); ok && !isRejection(err) {
		return fmt.Sprintf("%s: %v (that program has no lockd or is not running yet, or the port is blocked)",
			text, network.Err) // without the local port, which differs every time
	}
	if err != nil {
		text += ": " + err.Error()
	}
	return text
}

// listsSelf reports whether discovery has listed this replica within viewFor. The view itself can
// be older, by the time since the last lookup.
func (s *State) listsSelf() bool {
	return slices.ContainsFunc(s.discovery.view, func(address string) bool {
		//fault:expired-listing-counts false
		if !s.listedWithin(s.discovery.listings[address].last, viewFor) {
			return false
		}
		return s.owns(address)
	})
}

// others returns the addresses in the view that are not this replica's.
func (s *State) others() []string { return slices.DeleteFunc(slices.Clone(s.discovery.view), s.owns) }

// viewAge returns for how long the view has not grown, less the time by which lookups as slow as
// this replica's would delay a cluster in finding it.
func (s *State) viewAge() time.Duration {
	d := &s.discovery
	since := d.unbroken
	for _, address := range d.view {
		since = max(since, d.listings[address].since)
	}
	return s.now - since - d.lag
}

// lastListed returns when discovery last listed any address of each replica that this one knows.
func (s *State) lastListed() func(Replica) time.Duration {
	byRef := make(map[member.Ref]time.Duration)
	for address, l := range s.discovery.listings {
		who := s.Self
		if c := s.contacts[address]; !s.owns(address) {
			if c == nil || c.Unconfirmed {
				continue
			}
			who = c.Ref
		}
		if at, known := byRef[who]; !known || l.last > at {
			byRef[who] = l.last
		}
	}
	return func(r Replica) time.Duration {
		last, known := byRef[r.Ref]
		if !known {
			last = never
		}
		if l := s.discovery.listings[r.Address]; l != nil {
			last = max(last, l.last)
		}
		return last
	}
}
