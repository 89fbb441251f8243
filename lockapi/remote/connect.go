package remote

import (
	"cmp"
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// connect dials all addresses until it has a link that can replace l, which stays open in the
// meantime. It returns nil if the backend is closed. failures is the number of consecutive links
// that were useless; it delays the first round.
//
// A draining node is either stopping or stalled. A stopping node accepts no new links and waits for
// l to close, so connect closes l if no node is reachable. Otherwise l is as good as a link to any
// other draining node, and the same goes for nodes without a leader. It stays in use until there is
// a better one, and connect returns l itself if its node recovers, or was only slow.
func (b *Backend) connect(l *link, failures int) *link {
	var overload error // from a node that refused the connection; says when to retry
	unfit := l != nil && isUnfit(l.hello.Load())
	doubt := b.doubt(l)
	for {
		if failures > 0 && !b.pause(l, failures, overload) {
			return nil
		}
		if unfit && l.works() && !isUnfit(l.hello.Load()) {
			return l
		}
		r := b.race()
		next := r.run()
		if b.ctx.Err() != nil {
			return next
		}
		if b.reinstate(l, doubt) {
			if next != nil {
				next.close()
			}
			b.book.stopAvoiding(l.address)
			return l
		}
		overload = r.overload
		switch {
		case next != nil && unfit && l.works() && l.isAsGoodAs(next):
			next.close()
		case next != nil:
			return next
		case l != nil:
			b.keep(l)
			seemsHung := l.silent.Load() || l.suspect.Load()
			if r.exhausted && seemsHung || l.hello.Load().GetDraining() && overload == nil {
				l.close()
			}
		}
		failures++
	}
}

// pause waits before the next round, and reports false if the backend is closed. A cluster can be
// without a quorum for long, and l shows when that ends, so its clients search less often.
func (b *Backend) pause(l *link, failures int, overload error) bool {
	if l == nil || !l.works() || !isLeaderless(l.hello.Load()) {
		return wait.For(b.ctx, nil, backoff(failures, backoffMax, overload))
	}
	timer := time.NewTimer(backoff(failures, leaderlessBackoffMax, overload))
	defer timer.Stop()
	for overload != nil || isLeaderless(l.hello.Load()) {
		select {
		case <-l.changed:
		case <-l.broken:
			return true
		case <-timer.C:
			return true
		case <-b.ctx.Done():
			return false
		}
	}
	return true
}

func backoff(failures int, longest time.Duration, overload error) time.Duration {
	return max(wait.Backoff(failures-1, backoffMin, longest), backend.PauseAfter(overload, 0))
}

// isLeaderless reports whether a hello comes from a cluster's node that knows no leader.
func isLeaderless(h *lockdv1.Hello) bool { return h.GetNode() != "" && h.GetLeader() == "" }

// isUnfit reports whether a node's clients should look for another.
func isUnfit(h *lockdv1.Hello) bool { return h.GetDraining() || isLeaderless(h) }

// isAsGoodAs reports whether another link's node has the same problem. Moving there would only
// send every pending command again.
func (l *link) isAsGoodAs(other *link) bool {
	own, others := l.hello.Load(), other.hello.Load()
	return own.GetDraining() && others.GetDraining() ||
		isLeaderless(own) && isLeaderless(others) && clusterOf(own) == clusterOf(others) && !l.failed.Load()
}

// A dialResult is the result of dialing one of an endpoint's addresses.
type dialResult struct {
	endpoint      string
	link          *link
	err           error
	moreAddresses int // if positive, this is not a result: expect that many more
}

// A race dials all addresses in quick succession and picks the best node that responds.
type race struct {
	b        *Backend
	ctx      context.Context // ends with the race
	results  chan dialResult
	waiting  []string       // not dialed yet
	running  int            // dials in progress
	tried    map[string]int // dialed endpoint -> its dials in progress
	best     *link          // among the nodes that have responded
	deadline *time.Timer    // when to settle for best
	overload error          // from a node that was too busy to accept the connection
	// exhausted means that the process has no descriptor to spare, so a silent link must give up
	// its own.
	exhausted bool
}

func (b *Backend) race() *race {
	return &race{b: b, results: make(chan dialResult), waiting: b.book.candidates(time.Now()), tried: make(map[string]int)}
}

// run dials every address once. It returns nil if no node is usable, or if the endpoints belong to
// different clusters and the client has never connected.
func (r *race) run() *link {
	ctx, cancel := context.WithCancel(r.b.ctx)
	defer cancel() // closes links that arrive late
	r.ctx = ctx
	r.deadline = time.NewTimer(time.Hour)
	r.deadline.Stop()
	defer r.deadline.Stop()
	next := time.NewTimer(0)
	defer next.Stop()
	for decided := false; len(r.waiting) > 0 || r.running > 0; {
		select {
		case <-ctx.Done():
			return r.discard()
		case <-next.C:
			if len(r.waiting) > 0 && ctx.Err() == nil { // gRPC would connect even after Close
				r.start(r.waiting[0])
				r.waiting = r.waiting[1:]
				next.Reset(r.dialInterval())
			}
		case <-r.deadline.C:
			return r.finish()
		case done := <-r.results:
			if done.moreAddresses > 0 {
				r.running += done.moreAddresses
				r.tried[done.endpoint] += done.moreAddresses
				continue
			}
			if done.err != nil {
				next.Reset(0) // dial the next one immediately
			}
			decided = r.handle(done) || decided
			if decided && r.b.book.hasConnected() {
				return r.finish()
			}
		}
	}
	return r.finish()
}

// dialInterval returns the delay between two dials. The first race waits for every endpoint to
// report its cluster, so a delay would save no dial. But Spread needs it, or all clients would pick
// the node that responds fastest.
func (r *race) dialInterval() time.Duration {
	if r.b.book.hasConnected() || r.b.options.Spread {
		return stagger
	}
	return 0
}

// handle processes a result and reports whether the race is decided.
func (r *race) handle(done dialResult) bool {
	r.running--
	r.tried[done.endpoint]--
	if done.err == nil {
		return r.compare(done.endpoint, done.link)
	}
	r.b.log.Debug("remote: cannot connect", "endpoint", done.endpoint, "error", done.err)
	if errors.Is(done.err, backend.ErrOverloaded) {
		r.overload = done.err
	}
	r.exhausted = r.exhausted || errors.Is(done.err, syscall.EMFILE) || errors.Is(done.err, syscall.ENFILE)
	return r.best != nil && !r.betterMayRespond(r.best)
}

// finish ends the race and returns the best link.
func (r *race) finish() *link {
	if r.b.checkClusters() != nil && !r.b.book.hasConnected() {
		r.b.book.forgetClusters(r.b.options.Cluster)
		return r.discard() // after the first link, existing sessions continue in their cluster
	}
	if r.best != nil {
		r.b.book.noteConnected()
	}
	return r.best
}

// discard closes the best link and returns nil.
func (r *race) discard() *link {
	if r.best != nil {
		r.best.close()
	}
	return nil
}

// start dials an endpoint, unless this race already has.
func (r *race) start(address string) {
	if _, twice := r.tried[address]; twice {
		return
	}
	r.tried[address] = 1
	r.running++
	r.b.dialEndpoint(r.ctx, address, r.results)
}

// dialEndpoint dials all of an endpoint's addresses in the background. Links that have not been
// received when ctx ends are closed.
func (b *Backend) dialEndpoint(ctx context.Context, endpoint string, results chan<- dialResult) {
	b.work.Go(func() {
		addresses := b.resolve(ctx, endpoint)
		if len(addresses) > 1 {
			select {
			case results <- dialResult{endpoint: endpoint, moreAddresses: len(addresses) - 1}:
			case <-ctx.Done():
				return
			}
		}
		for _, address := range addresses {
			b.work.Go(func() { b.dialAddress(ctx, endpoint, address, results) })
		}
	})
}

func (b *Backend) dialAddress(ctx context.Context, endpoint, address string, results chan<- dialResult) {
	l, err := b.dial(ctx, endpoint, address)
	if ctx.Err() == nil {
		b.book.noteDial(endpoint, err)
	}
	select {
	case results <- dialResult{endpoint: endpoint, link: l, err: err}:
	case <-ctx.Done():
		if l != nil {
			l.close()
		}
	}
}

// compare keeps the better of l and the best link so far, and closes the other. It reports whether
// the race is decided.
func (r *race) compare(endpoint string, l *link) bool {
	h := l.hello.Load()
	if h.GetNode() != "" && clusterOf(h) == "" && r.b.book.hasCluster() {
		l.close() // it might form another cluster and execute our commands there
		return false
	}
	if !r.b.book.learnCluster(endpoint, l.address, h) {
		r.b.log.Error("remote: a node of another cluster", "address", l.address, "cluster", h.GetClusterId())
		l.close()
		return false
	}
	if r.best != nil && r.b.book.isOutside(r.best.hello.Load()) {
		r.best.close()
		r.best = nil
	}
	if r.best == nil || r.score(l) > r.score(r.best) {
		if r.best != nil {
			r.best.close()
		} else {
			r.deadline.Reset(cmp.Or(r.b.options.raceWait, raceWait))
		}
		r.best = l
	} else {
		l.close()
	}
	return r.score(r.best) == scoreMax || !r.betterMayRespond(r.best)
}

// scoreMax is the score of a node that no other can beat.
const scoreMax = 4

// score ranks a node: the leader is best, then nodes that know a leader, and draining nodes are
// worst. A recent failure at its address costs one point.
func (r *race) score(l *link) int {
	h := l.hello.Load()
	score := 1
	switch {
	case h.GetDraining():
		return 0
	case h.GetNode() == "", h.GetLeader() == h.GetNode():
		score = scoreMax // the leader, or a standalone server
	case h.GetLeader() != "":
		score = 2
		if r.b.options.Spread {
			score = scoreMax
		}
	}
	if r.b.book.avoids(l.address, time.Now()) {
		score--
	}
	return score
}

// betterMayRespond reports whether a better node than l may still respond in this race. That is
// either the leader named by l, which it dials immediately, or, if l names no other leader or is
// draining, any node that has not responded yet.
func (r *race) betterMayRespond(l *link) bool {
	h := l.hello.Load()
	leader := r.b.book.leader(h)
	named := leader != "" && leader != l.address
	if named && !r.b.options.Spread && !r.b.book.avoids(leader, time.Now()) {
		r.start(leader)
		if r.tried[leader] > 0 {
			return true
		}
	}
	return (!named || h.GetDraining()) && (len(r.waiting) > 0 || r.running > 0)
}
