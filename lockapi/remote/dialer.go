package remote

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// A dialer has at most one dial per address, and waits for it. When a node stops, all its clients
// dial the others at once. A client that replaced a slow handshake would make every other slower.
//
// It belongs to the connector's goroutine.
type dialer struct {
	b       *Backend
	targets map[string]*target // by address
	results chan dialResult    // each must be passed to finish
}

// A target is an address, and what has happened there since a node last served the client.
type target struct {
	endpoint, address string
	tiebreak          uint32 // random, to break ties

	attempt     *attempt // the dial in progress, or nil
	dials       int
	dialedAt    time.Time
	err         error         // of the last dial
	failed      bool          // a link has failed here
	timeout     time.Duration // for the next handshake; 0 is the default
	pauses      int
	pausedUntil time.Time
}

// An attempt is a dial in progress. Once it is connected, it is a handshake.
type attempt struct {
	lifetime  lifetime
	timeout   time.Duration // for the handshake
	cancel    context.CancelFunc
	canceled  bool                      // by cancelSearch
	connected atomic.Pointer[time.Time] // nil until then
	expected  atomic.Pointer[time.Time] // when a prompt node would respond; nil at first
}

// A lifetime says for how long a dial is needed.
type lifetime int

const (
	_           lifetime = iota
	untilServed          // any node will do
	untilDone            // the client wants this very node's response
)

// A dialResult has either a link or an error.
type dialResult struct {
	target   *target
	link     *link
	err      error
	timedOut bool
}

func newDialer(b *Backend) *dialer {
	return &dialer{b: b, targets: make(map[string]*target), results: make(chan dialResult)}
}

// target returns the target for one of an endpoint's addresses.
func (d *dialer) target(endpoint, address string) *target {
	if d.targets[address] == nil {
		d.targets[address] = &target{endpoint: endpoint, address: address, tiebreak: rand.Uint32()}
	}
	return d.targets[address]
}

// targetsOf returns the targets for the endpoints' known addresses.
func (d *dialer) targetsOf(endpoints []string) []*target {
	var targets []*target
	for _, endpoint := range endpoints {
		for _, address := range d.b.addressesOf(endpoint) {
			targets = append(targets, d.target(endpoint, address))
		}
	}
	return targets
}

// targetAt returns the target for an address, which an endpoint might resolve to.
func (d *dialer) targetAt(address string) *target {
	for _, endpoint := range d.b.book.given {
		if slices.Contains(d.b.addressesOf(endpoint), address) {
			return d.target(endpoint, address)
		}
	}
	return d.target(address, address)
}

// start dials t, unless it is being dialed.
func (d *dialer) start(t *target, lifetime lifetime) {
	if t.attempt != nil || d.b.ctx.Err() != nil { // gRPC would connect even after Close
		return
	}
	ctx, cancel := context.WithCancel(d.b.ctx)
	a := &attempt{lifetime: lifetime, timeout: d.timeoutAt(t), cancel: cancel}
	t.attempt, t.dialedAt = a, time.Now()
	t.dials++
	d.b.work.Go(func() {
		defer cancel()
		l, err := d.b.dial(ctx, t.endpoint, t.address, a)
		select {
		case d.results <- dialResult{target: t, link: l, err: err, timedOut: err != nil && ctx.Err() != nil}:
		case <-d.b.ctx.Done():
			if l != nil {
				l.close()
			}
		}
	})
}

// timeoutAt returns how long a handshake at t may take. It is short only if t might be a load
// balancer, where the next dial could get past a hung node.
func (d *dialer) timeoutAt(t *target) time.Duration {
	timeout := dialTimeout
	if given := d.targetsOf(d.b.book.given); len(given) == 1 && given[0] == t {
		timeout = onlyAddressTimeout
	}
	return min(cmp.Or(t.timeout, timeout), dialTimeout)
}

// dial is openLink with the timeouts of an attempt.
func (b *Backend) dial(ctx context.Context, endpoint, address string, a *attempt) (*link, error) {
	began := time.Now()
	deadline := time.AfterFunc(dialTimeout, a.cancel)
	defer deadline.Stop()
	// An earlier dial's error no longer explains why calls fail.
	slow := time.AfterFunc(helloTimeout, func() { b.book.noteDial(endpoint, dial.ErrSilent) })
	defer slow.Stop()
	l, err := b.openLink(ctx, endpoint, address, func(ctx context.Context, address string) (net.Conn, error) {
		a.advance(began)
		conn, err := b.connect(ctx, address)
		if err == nil && a.connected.CompareAndSwap(nil, new(time.Now())) {
			a.advance(began)
			deadline.Reset(a.timeout)
		}
		return conn, err
	})
	if err == nil {
		l.handshakeTook = time.Since(*a.connected.Load())
	}
	return l, err
}

// advance notes that a dial is about to connect, or has. The rest takes three more round trips,
// each as slow as the network and this process have been so far. That says nothing about the node.
func (a *attempt) advance(began time.Time) {
	a.expected.Store(new(time.Now().Add(min(3*time.Since(began), staggerAfterHandshakes))))
}

// finish ends a dial. It reports false if the dial failed only because it was canceled.
func (d *dialer) finish(result dialResult) bool {
	t, a := result.target, result.target.attempt
	t.attempt = nil
	if a.canceled && result.err != nil {
		return false
	}
	t.timeout = 0
	if result.timedOut {
		t.timeout = a.timeout + a.timeout/2
		result.err = dial.ErrSilent
	}
	d.b.book.noteDial(t.endpoint, result.err)
	var obstacle string
	if result.link != nil {
		obstacle = result.link.hello.Load().GetObstacle()
	}
	d.b.book.noteObstacle(t.address, obstacle)
	return true
}

// inProgress counts the dials, and the handshakes among them.
func (d *dialer) inProgress() (dials, handshakes int) {
	for _, t := range d.targets {
		if t.attempt != nil {
			dials++
			if t.hasHandshake() {
				handshakes++
			}
		}
	}
	return dials, handshakes
}

// staggerDelay returns how much longer a search waits for its dials before it dials next.
func (d *dialer) staggerDelay(next *target, now time.Time) time.Duration {
	var interval time.Duration
	switch dials, handshakes := d.inProgress(); {
	case handshakes > 1:
		interval = staggerAfterHandshakes
	case handshakes == 1:
		interval = staggerAfterHandshake
	case dials > 0:
		interval = staggerAfterConnect
	}
	waited := min(interval, now.Sub(next.dialedAt))
	for _, t := range d.targets {
		if t.attempt != nil {
			waited = min(waited, now.Sub(*cmp.Or(t.attempt.expected.Load(), &now)))
		}
	}
	return interval - waited
}

// cancelSearch cancels the dials that are needed only until a node has served the client.
func (d *dialer) cancelSearch() {
	for _, t := range d.targets {
		if a := t.attempt; a != nil && a.lifetime == untilServed {
			a.canceled = true
			a.cancel()
		}
	}
}

// expire times out the dials that began at least this long ago, and reports whether there were any.
func (d *dialer) expire(age time.Duration) (expired bool) {
	for _, t := range d.targets {
		if t.attempt != nil && time.Since(t.dialedAt) >= age {
			t.attempt.cancel()
			expired = true
		}
	}
	return expired
}

// forget forgets what has happened at t, which must not have a dial.
func (d *dialer) forget(t *target) { delete(d.targets, t.address) }

// forgetIdle forgets every target without a dial.
func (d *dialer) forgetIdle() {
	maps.DeleteFunc(d.targets, func(_ string, t *target) bool { return t.attempt == nil })
}

// pause delays the next dial of t after a failure. An overloaded node can ask for a longer delay.
func (t *target) pause(failure error) {
	backoff := wait.Backoff(t.pauses, backoffMin, backoffMax)
	t.pausedUntil = time.Now().Add(max(backoff, backend.PauseAfter(failure, 0)))
	t.pauses++
}

func (t *target) pauseLeft(now time.Time) time.Duration { return max(t.pausedUntil.Sub(now), 0) }

func (t *target) hasHandshake() bool { return t.attempt != nil && t.attempt.connected.Load() != nil }

// mayRespond reports whether there is hope of a link from t.
func (t *target) mayRespond() bool {
	return t.hasHandshake() || t.err == nil && (t.attempt == nil || time.Since(t.dialedAt) < connectTimeout)
}

// connect opens a TCP connection. The kernel repeats a lost SYN ever more rarely, and would be slow
// to notice the end of a partition, so connect makes another attempt every connectTimeout. The
// first attempt continues, because Options.Dial might just be slow. Only one gets a handshake.
func (b *Backend) connect(ctx context.Context, address string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	try := func(ctx context.Context) {
		conn, err := b.options.dialClear(ctx, address)
		if err != nil && ctx.Err() != nil {
			return
		}
		select {
		case results <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	attempts.Go(func() { try(ctx) })
	for {
		select {
		case r := <-results:
			return r.conn, r.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(connectTimeout):
			attempts.Go(func() {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				// With a deadline, the attempt could fail just before ctx ends, and so end the
				// first.
				defer time.AfterFunc(connectTimeout, cancel).Stop()
				try(ctx)
			})
		}
	}
}
