package keyspace

import (
	"fmt"
	"strings"
)

// A keyspace snapshot is a Header followed by the pairs, leases and history, each in key order.

// A Header holds the keyspace's scalar fields.
type Header struct {
	Dropped Revision // of the last event dropped from the history
	Resumed int64    // machine time of the last election
}

// Pairs visits all pairs until visit returns false.
func (d *data) Pairs(visit func(*Pair) bool) { d.pairs.Ascend(visit) }

// AllLeases visits all leases until visit returns false.
func (v *View) AllLeases(visit func(*Lease) bool) { v.leases.Ascend(visit) }

// Load adds a snapshot's header, pair, lease or event to the state. It returns false if the record
// is invalid or contradicts earlier ones. The header must come first, and pairs before events. Call
// Check after the last record.
func (s *State) Load(record any) bool {
	switch r := record.(type) {
	case Header:
		first := s.Unused()
		s.Header = r
		return first && r.Dropped >= 0 && r.Resumed >= 0
	case *Pair:
		_, twice := s.pairs.ReplaceOrInsert(r)
		if !twice {
			s.noteCreation(r, 1)
		}
		s.charge(r, 1)
		s.attach(r)
		return !twice && r.isValid()
	case *Lease:
		known := s.lease(r.ID) != nil
		s.addLease(r)
		return !known && r.ID != 0 && r.TTL >= TTLMin && r.TTL <= TTLMax && r.Noted >= 0 && r.End >= 0
	case *Event:
		if !r.isValid() {
			return false
		}
		last, any := s.events.Max()
		s.events.ReplaceOrInsert(r)
		s.eventBytes += r.size()
		return !any || last.Revision < r.Revision && r.Order == 0 || last.Revision == r.Revision && last.Order+1 == r.Order
	}
	return false
}

func (p *Pair) isValid() bool {
	return p.Key != "" && p.Created > 0 && p.Modified >= p.Created && p.Version > 0 && p.Use < useEnd &&
		(p.Use != Placeholder || p.Lease == 0) && (p.Use != Queued || strings.LastIndexByte(p.Key, '/') > 0)
}

func (e *Event) isValid() bool {
	p, before := e.Pair, e.Before
	return (p != nil || before != nil) && (p == nil || p.isValid() && p.Modified == e.Revision) &&
		(before == nil || before.isValid() && before.Modified <= e.Revision && (p == nil || p.Key == before.Key))
}

// Check returns an error if the keyspace is inconsistent. latest is the current revision. It walks
// the whole state, and is meant for tests and for use after Load.
func (s *State) Check(latest Revision) error {
	attached, events := 0, 0
	for p := range s.pairs.Ascend {
		if p.Lease != 0 {
			attached++
		}
		if p.Modified > latest || p.Lease != 0 && (s.lease(p.Lease) == nil || !s.attached.Has(p)) {
			return fmt.Errorf("key %q has a future revision or an unknown lease", p.Key)
		}
	}
	for e := range s.events.Ascend {
		events += e.size()
	}
	last, any := s.events.Max()
	switch {
	case attached != s.attached.Len() || events != s.eventBytes || s.due.Len() != s.leases.Len():
		return fmt.Errorf("events have %d bytes and not %d; %d keys have a lease, not %d; %d leases, %d ends",
			events, s.eventBytes, attached, s.attached.Len(), s.leases.Len(), s.due.Len())
	case any && last.Revision > latest, s.Dropped > latest:
		return fmt.Errorf("the history is later than revision %d", latest)
	}
	return s.checkCreations()
}

// Shared returns the state's own pair if it equals p, and otherwise p, to avoid storing it twice.
func (s *State) Shared(p *Pair) *Pair {
	if now := s.get(p.Key); now != nil {
		p.Owner = now.Owner
		if *now == *p { // events do not record the owner
			return now
		}
	}
	return p
}
