package mirror

import "time"

// gaps keep the cluster's queue from starving Redis clients. A key that passes from one cluster
// client to the next is never free, so it is periodically left free for a moment.
type gaps struct {
	passing map[string]time.Time // since when the cluster has held the key continuously
	ends    map[string]time.Time // when the current gap ends
}

func newGaps() gaps {
	return gaps{passing: make(map[string]time.Time), ends: make(map[string]time.Time)}
}

// taken records that the cluster set a key for its next client. free is false if the previous
// client had it.
func (g *gaps) taken(name string, free bool) {
	if _, known := g.passing[name]; free || !known {
		g.passing[name] = time.Now()
	}
}

// free reports whether to leave the key free, and whether the gap begins now.
func (g *gaps) free(name string) (free, begins bool) {
	now := time.Now()
	if end, begun := g.ends[name]; begun {
		if now.Before(end) {
			return true, false
		}
		delete(g.ends, name)
		return false, false
	}
	if since, passing := g.passing[name]; !passing || now.Sub(since) < passingMax {
		return false, false
	}
	delete(g.passing, name)
	g.ends[name] = now.Add(gapLife)
	return true, true
}

// forget drops a name whose key the cluster no longer has.
func (g *gaps) forget(name string) {
	delete(g.passing, name)
	delete(g.ends, name)
}
