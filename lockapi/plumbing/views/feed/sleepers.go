package feed

import (
	"iter"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// sleepers indexes the watches that are asleep. Finding those of a change takes one lookup for each
// length of a prefix, however many watches there are. The zero value is empty.
type sleepers struct {
	groups map[interest]map[*watch]struct{}
	shapes []shape // of the groups
	size   int     // watches in all groups
}

// An interest is what the watches of one group wait for.
type interest struct {
	prefix string
	stores bool
}

// A shape counts the interests that one lookup covers.
type shape struct {
	length int // of the prefix, in bytes
	stores bool
	groups int
}

func (w *watch) interest() interest { return interest{w.query.Prefix, w.query.Stores} }

func (s *sleepers) add(w *watch) {
	in := w.interest()
	if s.groups == nil {
		s.groups = make(map[interest]map[*watch]struct{})
	}
	if s.groups[in] == nil {
		s.groups[in] = make(map[*watch]struct{})
		s.count(in, 1)
	}
	s.groups[in][w] = struct{}{}
	s.size++
	w.asleep = true
}

func (s *sleepers) remove(w *watch) {
	in := w.interest()
	delete(s.groups[in], w)
	if len(s.groups[in]) == 0 {
		delete(s.groups, in)
		s.count(in, -1)
	}
	s.size--
	w.asleep = false
}

// count adds to the number of groups with an interest's shape.
func (s *sleepers) count(in interest, added int) {
	at := slices.IndexFunc(s.shapes, func(x shape) bool { return x.length == len(in.prefix) && x.stores == in.stores })
	switch {
	case at < 0:
		s.shapes = append(s.shapes, shape{len(in.prefix), in.stores, added})
	case s.shapes[at].groups+added == 0:
		s.shapes = slices.Delete(s.shapes, at, at+1)
	default:
		s.shapes[at].groups += added
	}
}

// wakeFor wakes the watches for which a change is an event. They go on at the change numbered from.
func (s *sleepers) wakeFor(c *api.Change, from uint64) {
	// Backwards, because waking a group can delete its shape.
	for i := len(s.shapes) - 1; i >= 0; i-- {
		if x := s.shapes[i]; x.length <= len(c.Name) && isEvent(c.Kind, x.stores) {
			for w := range s.groups[interest{c.Name[:x.length], x.stores}] {
				s.wake(w, from)
			}
		}
	}
}

// wakeAll wakes every watch. It goes on at the change numbered from.
func (s *sleepers) wakeAll(from uint64) {
	for w := range s.all() {
		s.wake(w, from)
	}
}

func (s *sleepers) wake(w *watch, from uint64) {
	s.remove(w)
	//fault:watch-wakes-too-late from -> from + 1
	w.at = from
	wait.Wake(w.woken)
}

// advance makes every watch yield the latest index. It stays asleep.
func (s *sleepers) advance() {
	for w := range s.all() {
		w.outdated = true
		wait.Wake(w.woken)
	}
}

func (s *sleepers) all() iter.Seq[*watch] {
	return func(yield func(*watch) bool) {
		for _, group := range s.groups {
			for w := range group {
				if !yield(w) {
					return
				}
			}
		}
	}
}
