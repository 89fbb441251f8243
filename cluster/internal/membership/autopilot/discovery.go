package autopilot

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"
)

// listedFor is how long an answer from discovery remains a view, in intervals. It allows for a slow
// DNS server.
const listedFor = 4

// discovery is what discovery has listed.
type discovery struct {
	addresses []string      // from the last lookup, sorted; incomplete if it failed
	err       error         // of the last lookup
	at        time.Duration // when it ended
	since     time.Duration // since when every lookup has succeeded with these addresses

	failures  map[string]error         // of the last call that failed, by listed address
	own       map[string]bool          // addresses that lead to this replica
	newcomers map[string]time.Duration // when each recently added address appeared
	listedAt  map[string]time.Duration // the start of the last lookup that listed each address
	departed  time.Duration            // when an address last disappeared
}

func newDiscovery(own string) discovery {
	return discovery{
		at: never, own: map[string]bool{own: true}, failures: make(map[string]error),
		newcomers: make(map[string]time.Duration), listedAt: make(map[string]time.Duration),
	}
}

// NeedsLookups reports whether this replica should poll discovery. A spare with a leader need not.
func (s *State) NeedsLookups() bool { return s.isMember() || s.Attached() == nil }

// Listed records the result of a lookup that began at the time asked. After an error, addresses can
// hold a partial answer.
func (s *State) Listed(asked time.Duration, addresses []string, err error) {
	d := &s.discovery
	addresses = slices.Compact(slices.Sorted(slices.Values(addresses)))
	if err != nil && !s.applies("a failed lookup is no view") {
		addresses, err = []string{s.Address}, nil
	}
	if !s.applies("listed itself") && !slices.Contains(addresses, s.Address) {
		addresses = append([]string{s.Address}, addresses...)
	}
	continuous := s.within(d.at, listedFor)
	//fault:unlisted-replica-forms false
	if err != nil || d.err != nil || !continuous || !slices.Equal(addresses, d.addresses) {
		d.since = s.now
	}
	if !continuous {
		d.departed = s.now // addresses can have come and gone in the meantime
	}
	for _, address := range d.addresses {
		if !slices.Contains(addresses, address) {
			d.departed = s.now
		}
	}
	for _, address := range addresses {
		if _, known := d.listedAt[address]; !known && continuous {
			d.newcomers[address] = s.now
		}
		d.listedAt[address] = asked
	}
	d.addresses = addresses
	d.err = err
	d.at = s.now
	maps.DeleteFunc(d.failures, func(address string, _ error) bool { return !slices.Contains(addresses, address) })
	maps.DeleteFunc(d.newcomers, func(_ string, at time.Duration) bool { return !s.within(at, forgetAfter) })
	maps.DeleteFunc(d.listedAt, func(_ string, at time.Duration) bool {
		return s.now-at > max(s.RecoverAfter, listedFor*s.Interval)
	})
}

// ReachedSelf records that a call to address has reached this replica.
func (s *State) ReachedSelf(address string) { s.discovery.own[address] = true }

// silence describes a listed address that has not responded.
func (d *discovery) silence(address string) string {
	text := fmt.Sprintf("no response from %s, which discovery lists and which might belong to a cluster", address)
	err := d.failures[address]
	if network, ok := errors.AsType[*net.OpError](err); ok {
		err = network.Err // without the local port, which differs every time
	}
	if err != nil {
		text += ": " + err.Error()
	}
	return text
}

// hasView reports whether the last lookup is recent and has succeeded.
func (s *State) hasView() bool {
	d := &s.discovery
	return d.err == nil && len(d.addresses) > 0 && s.within(d.at, listedFor)
}

// listsSelf reports whether the last lookup has listed this replica.
func (d *discovery) listsSelf() bool {
	return slices.ContainsFunc(d.addresses, func(address string) bool { return d.own[address] })
}

// others returns the listed addresses that are not known to be this replica's.
func (d *discovery) others() []string {
	return slices.DeleteFunc(slices.Clone(d.addresses), func(address string) bool { return d.own[address] })
}
