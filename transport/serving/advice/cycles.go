package advice

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// findCycle searches for a chain of orders from a new order's second lock back to its first, which
// is a potential deadlock. It records a shortest such cycle.
func (o *orders) findCycle(one *order) {
	paths, limit := [][]*order{{one}}, o.work+searchMax
	for len(paths) > 0 && o.work < limit {
		path := paths[0]
		paths = paths[1:]
		last := path[len(path)-1]
		if last.second.name == one.first.name {
			if conflict(last.second.mode, one.first.mode) {
				o.keep(path)
				return
			}
			continue
		}
		if len(path) == cycleLengthMax {
			continue
		}
		all, _ := o.from.get(last.second.name)
		for _, next := range all {
			o.work += stepWork
			if conflict(last.second.mode, next.first.mode) &&
				!slices.ContainsFunc(path, func(p *order) bool { return o.exclude(p, next) }) {
				paths = append(paths, append(slices.Clip(path), next))
			}
		}
	}
}

// conflict reports whether a holder in one mode blocks a request in the other.
func conflict(a, b api.Mode) bool { return a != api.Shared || b != api.Shared }

// exclude reports whether two orders are mutually exclusive, or start at the same lock.
func (o *orders) exclude(a, b *order) bool {
	o.work += 1 + len(a.outer)*len(b.outer)
	return a.first.name == b.first.name ||
		slices.ContainsFunc(a.outer, func(name string) bool { return slices.Contains(b.outer, name) })
}

// keep records a cycle, rotated to start at its lowest name.
func (o *orders) keep(cycle []*order) {
	least := 0
	for i := range cycle {
		if cycle[i].first.name < cycle[least].first.name {
			least = i
		}
	}
	cycle = append(slices.Clone(cycle[least:]), cycle[:least]...)
	var names []string
	for _, one := range cycle {
		names = append(names, one.first.name)
	}
	o.cycles.put(strings.Join(names, "\x00"), cycle)
}

// isCurrent reports whether every order in a cycle was seen recently. If not, the program may have
// been fixed.
func isCurrent(cycle []*order, now api.Instant) bool {
	return !slices.ContainsFunc(cycle, func(one *order) bool { return now.Sub(one.last) > orderAge })
}
