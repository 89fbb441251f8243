package conformance

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
)

const (
	exchangeLinesMax = 50
	exchangeWidthMax = 200
	pollInterval     = 20 * time.Millisecond
	cleanupTimeout   = 2 * time.Second // whatever remains then expires with its session
)

// A trial is one attempt at a case. Like testing.T's Fatal, its methods end the calling goroutine
// when the attempt has failed, so a case is a plain list of steps.
type trial struct {
	suite    *Suite
	features []string
	prefix   string
	ttl      time.Duration
	attempt  int
	named    bool // its clients know the proxies only as hostName

	endpointsOnly bool // the value of LOCKD_ENDPOINTS_ONLY for the clients that it starts

	ctx    context.Context // its cause is the first ending
	cancel context.CancelCauseFunc
	began  time.Time
	rival  rival
	jobs   []string // their names
	node   *ownNode // if the case has one
	stops  []func() // of all its ownNodes

	real        *goRival   // the rival, if the suite tests a cluster
	fake        *fakeRival // the rival, if the suite tests a fake
	fakeClients int        // apart from the rival

	mu       sync.Mutex // guards the fields below
	exchange []string
	clients  []*client
}

// An ending is the result of a trial.
type ending struct {
	verdict  verdict.Verdict
	detail   string
	rule     string // if it is not the case's own
	retry    bool   // a slow machine can explain it
	exchange []string
}

func (e *ending) Error() string { return e.detail }

// run returns an *ending, or ctx's cause.
func (t *trial) run(ctx context.Context, c testCase) error {
	t.ctx, t.cancel = context.WithCancelCause(ctx)
	t.began = time.Now()
	var running sync.WaitGroup
	running.Go(func() {
		if c.ownNode && !t.suite.Fake {
			t.serveOwnNode()
		}
		if t.suite.Fake {
			t.fake = newFakeRival(t)
			t.rival = t.fake
			t.fake.connectToFake()
		} else {
			t.real = newGoRival(t)
			t.rival = t.real
		}
		c.run(t)
	})
	running.Wait()
	t.end(ending{verdict: verdict.Pass})

	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if t.rival != nil {
		t.rival.close(cleanup)
	}
	for _, client := range t.clients {
		client.stop(cleanup)
	}
	for _, stop := range t.stops {
		stop()
	}
	return context.Cause(t.ctx)
}

// end records how the trial ended, unless it already has.
func (t *trial) end(e ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e.exchange = slices.Clone(t.exchange)
	t.cancel(&e)
}

func (t *trial) exit(e ending) {
	t.end(e)
	runtime.Goexit()
}

// declares reports whether the program has a feature.
func (t *trial) declares(feature string) bool { return slices.Contains(t.features, feature) }

// needMessages ends a case that must read or change messages, if the proxies cannot.
func (t *trial) needMessages() {
	if t.declares("grpc") {
		t.exit(ending{verdict: verdict.NotApplicable, detail: "the proxies cannot read gRPC"})
	}
}

// require fails the case unless ok. No delay may be able to make ok false for a correct client.
func (t *trial) require(ok bool, format string, args ...any) {
	if !ok {
		t.exit(ending{verdict: verdict.Violated, detail: fmt.Sprintf(format, args...)})
	}
}

// expect is require for a condition that a slow machine can make false.
func (t *trial) expect(ok bool, format string, args ...any) {
	if !ok {
		t.exit(ending{verdict: verdict.Violated, detail: fmt.Sprintf(format, args...), retry: true})
	}
}

// assume repeats the case unless a precondition holds that is not the client's responsibility.
func (t *trial) assume(ok bool, format string, args ...any) {
	if !ok {
		t.exit(ending{verdict: verdict.Undecided, detail: fmt.Sprintf(format, args...), retry: true})
	}
}

// must handles an error of the suite's own.
func (t *trial) must(err error) { t.assume(err == nil, "the suite failed: %v", err) }

// step returns the context for one step.
func (t *trial) step() (context.Context, context.CancelFunc) {
	limit := cmp.Or(t.suite.patience, patience)
	if t.ttl < longTTL {
		limit += 2 * t.ttl
	}
	return context.WithTimeoutCause(t.ctx, limit, fmt.Errorf("timed out after %v", limit))
}

// await waits until done is closed. what completes "waiting for".
func (t *trial) await(done <-chan struct{}, what string) {
	ctx, cancel := t.step()
	defer cancel()
	select {
	case <-done:
	case <-ctx.Done():
		t.timedOut(ctx, what)
	}
}

// poll waits until a condition holds. what completes "waiting for".
func (t *trial) poll(what string, holds func() bool) {
	ctx, cancel := t.step()
	defer cancel()
	for !holds() {
		if ctx.Err() != nil {
			t.timedOut(ctx, what)
		}
		t.sleep(pollInterval)
	}
}

// timedOut fails the attempt. The machine might have stalled, or a short TTL might have expired and
// derailed the case. Without a short TTL, one more attempt is enough to tell.
func (t *trial) timedOut(step context.Context, what string) {
	detail := fmt.Sprintf("%v waiting for %s", context.Cause(step), what)
	t.exit(ending{verdict: verdict.Violated, detail: detail, retry: t.ttl < longTTL || t.attempt == 1})
}

// sleep lets a lease, or part of one, pass.
func (t *trial) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-t.ctx.Done():
		runtime.Goexit()
	}
}

// note adds a line to the exchange that a failure shows.
func (t *trial) note(who, format string, args ...any) {
	text := strings.ReplaceAll(fmt.Sprintf(format, args...), t.prefix, "")
	line := fmt.Sprintf("%7.3f %-9s %.*s", time.Since(t.began).Seconds(), who, exchangeWidthMax, text)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.exchange = append(t.exchange[max(0, len(t.exchange)+1-exchangeLinesMax):], line)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
