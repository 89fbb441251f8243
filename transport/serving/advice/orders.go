package advice

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// An order records that a client held first when it requested second.
type order struct {
	first, second held
	who           api.Party // the most recent client
	last          api.Instant
	times         uint64
	// outer lists the locks that were held exclusively every time this order was seen. Two orders
	// that share such a lock cannot run concurrently.
	outer []string
}

// orders is the lock order graph, indexed by each order's first lock.
type orders struct {
	from   recent[string, []*order]
	cycles recent[string, []*order] // by the names of their locks
	work   int                      // cumulative; see workPerPoll
}

func newOrders() orders {
	return orders{from: newRecent[string, []*order](ordersMax), cycles: newRecent[string, []*order](cyclesMax)}
}

// add records that a client requested a lock while it held others.
func (o *orders) add(c *api.Change, before []held) {
	for _, first := range before {
		var outer []string
		for _, other := range before {
			if other.mode == api.Exclusive && other.name != first.name {
				outer = append(outer, other.name)
			}
		}
		one, fresh := o.order(first, held{c.Name, c.Mode})
		o.work += len(before) + len(outer)*len(one.outer)
		less := slices.DeleteFunc(one.outer, func(name string) bool { return !slices.Contains(outer, name) })
		switch {
		case fresh:
			one.outer = outer
		case len(less) < len(one.outer):
			one.outer, fresh = less, true
		}
		one.who, one.last = api.Party{Session: c.Session, Label: c.Label, Owner: c.Owner}, c.At
		one.times++
		if fresh {
			o.findCycle(one)
		}
	}
}

// order returns the order from first to second, creating it if necessary.
func (o *orders) order(first, second held) (one *order, fresh bool) {
	all, _ := o.from.get(first.name)
	for _, one := range all {
		if one.first == first && one.second == second {
			return one, false
		}
	}
	if len(all) == fromMax { // evict the least recently seen order
		oldest := 0
		for i := range all {
			if all[i].last < all[oldest].last {
				oldest = i
			}
		}
		all = slices.Delete(all, oldest, oldest+1)
	}
	one = &order{first: first, second: second}
	o.from.put(first.name, append(all, one))
	return one, true
}
