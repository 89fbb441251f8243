package overview

import (
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// A search lists the locks in use that begin with what a viewer has typed.
type search struct {
	prefix string
	found  []Match // at most searchMax, sorted by name
	more   bool
}

// searchFor ignores surrounding spaces, which tend to come along when a name is pasted.
func searchFor(v fsm.BriefView, typed string) *search {
	s := &search{prefix: strings.TrimSpace(typed)}
	s.more = v.NamesWithPrefix(s.prefix, searchMax, func(name string, holds, waits uint32) {
		if name != typed {
			s.found = append(s.found, Match{name, holds, waits})
		}
	})
	return s
}

// matches returns the result among the names that may accepts.
func (s *search) matches(may func(string) bool) *Matches {
	m := &Matches{Prefix: s.prefix, Locks: []Match{}, More: s.more}
	for _, match := range s.found {
		if !may(match.Name) {
			continue
		}
		m.Count++
		if len(m.Locks) < rowsMax {
			m.Locks = append(m.Locks, match)
		}
	}
	return m
}
