package mirror

import (
	"sync/atomic"
)

// A State is the mirroring state of a guarded name.
type State uint8

const (
	// Free means that the name has no holder or waiter in the cluster.
	Free State = iota
	// Taking means that the key is set for the first waiter and is being confirmed.
	Taking
	// Held means that a cluster client holds the name and the key.
	Held
	// Foreign means that another Redis client holds the key, or is ahead in its queue.
	Foreign
	// Unguarded means that the name was granted before its prefix was guarded, so it has no key,
	// or that it is kept after a revocation.
	Unguarded
	// Unreachable means that Redis does not respond. The name is not granted, and its holder loses
	// it after Options.Hold.
	Unreachable
	// Refused is like Unreachable, except that Redis responds and only this name's step fails.
	Refused
	stateEnd
)

var stateNames = [stateEnd]string{"free", "taking", "held", "foreign", "unguarded", "unreachable", "refused"}

// String returns the name of the state in metrics.
func (s State) String() string { return stateNames[s] }

func (g *guard) set(name string, s State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s == Free {
		delete(g.states, name)
	} else {
		g.states[name] = s
	}
}

// count returns how many names are in each state.
func (g *guard) count() (names [stateEnd]int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.states {
		names[s]++
	}
	return names
}

// counters back Metrics.
type counters struct{ taken, deleted, lost, evicted, published atomic.Uint64 }

// Metrics count a mirror's activity since Start. The field tags give the type, name and label in
// GET /metrics.
type Metrics struct {
	Names     StateCounts `gauge:"lockd_mirror_names,state" help:"Guarded names in use, on the leader."`
	Up        bool        `gauge:"lockd_mirror_redis_up" help:"1 if the --mirror Redis server accepts the mirror's calls."`
	Taken     uint64      `counter:"lockd_mirror_keys_total,what=taken" help:"Operations on the Redis keys of guarded names."`
	Deleted   uint64      `counter:"lockd_mirror_keys_total,what=deleted"`
	Lost      uint64      `counter:"lockd_mirror_keys_total,what=lost"`
	Evicted   uint64      `counter:"lockd_mirror_keys_total,what=evicted"`
	Published uint64      `counter:"lockd_mirror_published_total" help:"Hashes of published names written to Redis."`
	Errors    uint64      `counter:"lockd_mirror_errors_total" help:"Failed requests to Redis."`
}

// StateCounts has a number for each State.
type StateCounts [stateEnd]int

// Label returns an element's label value, for metrics.
func (StateCounts) Label(i int) string { return State(i).String() }

// Metrics returns the counters of m.
func (m *Mirror) Metrics() Metrics {
	all := Metrics{
		Taken: m.counters.taken.Load(), Deleted: m.counters.deleted.Load(), Lost: m.counters.lost.Load(),
		Evicted: m.counters.evicted.Load(), Published: m.counters.published.Load(),
	}
	all.Up, all.Errors = m.server.contact.read()
	if g := m.guard.Load(); g != nil {
		all.Names = g.count()
	}
	return all
}
