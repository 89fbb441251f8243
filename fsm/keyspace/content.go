package keyspace

import (
	"fmt"
	"strings"
)

// A keyspace snapshot is a Header followed by the pairs, leases and history, each in key order.
// To restore one, pass each record to its Load method, and then call Check.

// A Header holds the keyspace's scalar fields.
type Header struct {
	Dropped Revision // of the last event dropped from the history
	Resumed int64    // machine time of the last election
}

// Pairs visits all pairs until visit returns false.
func (d *data) Pairs(visit func(*Pair) bool) { d.pairs.Ascend(visit) }

// AllLeases visits all leases until visit returns false.
func (v *View) AllLeases(visit func(*Lease) bool) { v.leases.Ascend(visit) }

// LoadHeader restores a snapshot's header, which must come first. It reports whether that is valid.
func (s *State) LoadHeader(h Header) bool {
	first := s.Unused()
	s.Header = h
	return first && h.Dropped >= 0 && h.Resumed >= 0
}

// LoadPair adds a snapshot's pair, and reports whether it is valid and new.
func (s *State) LoadPair(p *Pair) bool {
	_, twice := s.pairs.ReplaceOrInsert(p)
	if !twice {
		s.noteCreation(p, 1)
	}
	s.charge(p, 1)
	s.attach(p)
	return !twice && p.isValid()
}

// LoadLease adds a snapshot's lease, and reports whether it is valid and new.
func (s *State) LoadLease(l *Lease) bool {
	known := s.lease(l.ID) != nil
	s.addLease(l)
	return !known && l.ID != 0 && l.TTL >= TTLMin && l.TTL <= TTLMax && l.Noted >= 0 && l.End >= 0
}

// LoadEvent adds a snapshot's event, after all pairs. It reports whether it is valid and in order.
func (s *State) LoadEvent(e *Event) bool {
	if !e.isValid() {
		return false
	}
	last, found := s.events.Max()
	s.events.ReplaceOrInsert(e)
	s.eventBytes += e.size()
	return !found || last.Revision < e.Revision && e.Order == 0 ||
		last.Revision == e.Revision && last.Order+1 == e.Order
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
// the whole state, and is meant for tests and for use after loading a snapshot.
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
