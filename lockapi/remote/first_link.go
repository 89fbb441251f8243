package remote

import (
	"cmp"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// firstLink dials the endpoints until one responds, and all that respond are in one cluster. It
// returns the best link, or nil if the backend is closed.
func (c *connector) firstLink() *link {
	for failures := 0; ; failures++ {
		c.b.lookUp(c.b.book.given...)
		retryAt := time.Now().Add(wait.Backoff(failures, backoffMin, backoffMax))
		best := c.dialAll(retryAt)
		conflict := c.b.checkClusters()
		if best != nil && conflict == nil {
			return best
		}
		if best != nil {
			best.close()
		}
		if conflict != nil {
			c.b.book.forgetClusters(c.b.options.Cluster)
		}
		if !wait.For(c.b.ctx, nil, time.Until(retryAt)) {
			return nil
		}
	}
}

// dialAll dials all endpoints at once, so that each reports its cluster, and returns the best link
// or nil. It waits for a first response until retryAt, and then briefly for the others. Unfinished
// dials continue.
func (c *connector) dialAll(retryAt time.Time) (best *link) {
	var bestTiebreak uint32
	dialed := make(map[*target]bool)
	end, responded := time.After(time.Until(retryAt)), false
	for {
		resolving := c.b.isResolving() // first, because a lookup can end at any time
		for _, t := range c.dialer.targetsOf(c.b.book.given) {
			if !dialed[t] && (!isOverloaded(t) || t.pauseLeft(time.Now()) == 0) {
				dialed[t] = true
				c.dialer.start(t, untilDone)
			}
		}
		if dials, _ := c.dialer.inProgress(); responded && dials == 0 && !resolving {
			return best
		}
		select {
		case <-c.b.ctx.Done():
			return best
		case <-end:
			return best
		case <-c.b.resolved:
		case result := <-c.dialer.results:
			if result.link != nil && !responded {
				end, responded = time.After(cmp.Or(c.b.options.clusterWait, clusterWait)), true
			}
			l := c.admit(result)
			if l != nil && c.outranks(l, best, result.target.tiebreak < bestTiebreak) {
				best, l = l, best
				bestTiebreak = result.target.tiebreak
			}
			if l != nil {
				l.close()
			}
		}
	}
}

// outranks reports whether l is better than other, which can be nil. Ties are broken randomly, or
// all clients would pick the node that responds fastest.
func (c *connector) outranks(l, other *link, winsTie bool) bool {
	if other == nil || c.b.book.isOutside(other.hello.Load()) {
		return true
	}
	return c.rankOf(l) > c.rankOf(other) || c.rankOf(l) == c.rankOf(other) && winsTie
}
