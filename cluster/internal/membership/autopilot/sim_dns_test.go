package autopilot

import (
	"errors"
	"slices"
	"time"
)

const (
	// balancer is an address that leads to any replica.
	balancer = "10.255.0.1:7600"
	// stranger is the address of a program without lockd. No replica has a lower one.
	stranger = "10.0.0.0:7600"
)

// dns is the model of discovery.
type dns struct {
	history    [][]string // the published addresses at each tick
	lagMax     int        // a replica's answers are up to this many ticks old
	failing    bool
	capped     bool                     // each answer omits a fifth of the addresses
	foreign    bool                     // the stranger is listed too
	balanced   bool                     // only the balancer is listed
	advertised bool                     // and every replica advertises it
	dropsEarly bool                     // a replica leaves the list when it gets SIGTERM
	readyOnly  bool                     // only ready replicas are listed
	dropsSide  bool                     // replicas on side 1 of a partition are not listed
	bySide     bool                     // each side of a partition sees only itself
	dropped    []*replica               // these are not listed
	lingering  map[string]time.Duration // until when the addresses of crashed replicas are listed
}

func (w *world) publish() {
	var listed []string
	for _, r := range w.replicas {
		hidden := w.dns.dropsEarly && r.leftAt > 0 || w.dns.readyOnly && !r.wasReady ||
			w.dns.dropsSide && r.side == 1 || slices.Contains(w.dns.dropped, r)
		if !hidden {
			listed = append(listed, r.address)
		}
	}
	for _, address := range w.freed {
		if w.dns.lingering[address] > w.now {
			listed = append(listed, address)
		}
	}
	if w.dns.foreign {
		listed = append(listed, stranger)
	}
	if w.dns.balanced {
		listed = []string{balancer}
	}
	w.dns.history = append(w.dns.history, listed)
}

// lookup returns what discovery would tell a replica now, if it were not capped.
func (w *world) lookup(r *replica) ([]string, error) {
	if w.dns.failing {
		return nil, errors.New("server misbehaving")
	}
	listed := w.dns.history[max(0, len(w.dns.history)-1-r.lag)]
	if !w.dns.bySide {
		return listed, nil
	}
	return slices.DeleteFunc(slices.Clone(listed), func(address string) bool {
		other := w.at(address)
		return other == nil || other.side != r.side
	}), nil
}

// ask is a replica's lookup.
func (w *world) ask(r *replica) ([]string, error) {
	listed, err := w.lookup(r)
	if w.dns.capped {
		listed = slices.Clone(listed)
		w.rng.Shuffle(len(listed), func(i, k int) { listed[i], listed[k] = listed[k], listed[i] })
		listed = listed[len(listed)/5:]
	}
	for _, address := range listed {
		r.told[address] = w.now
	}
	return listed, err
}

// wasTold reports whether a replica's lookups have listed an address within a time.
func (w *world) wasTold(r *replica, address string, d time.Duration) bool {
	at, once := r.told[address]
	return once && w.now-at <= d
}

func (w *world) locate(r *replica) map[string]Ownership {
	own := map[string]Ownership{r.address: Local}
	if w.dns.advertised {
		own[balancer] = Advertised
	}
	return own
}
