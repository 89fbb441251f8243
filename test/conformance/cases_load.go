package conformance

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// batchSize is how many requests many-locks has in flight: more than the window.
	batchSize = window + window/4

	randomProcesses = 3
	randomWorkers   = 2  // in each process
	randomHoldsMin  = 20 // a run with fewer holds continues beyond its time
)

func loadCases() []testCase {
	return []testCase{
		{name: "many-locks", run: manyLocks, heavy: true,
			rule: "Requests: one session holds thousands of locks, and requests beyond mark + 1024 are held back"},
		{name: "random", run: random, ttl: time.Second, heavy: true,
			rule: "The local lease: under any faults, valid grants never overlap, tokens increase, and no lock is leaked"},
	}
}

func manyLocks(t *trial) {
	c := t.client()
	var fill sync.Once // delays the first response, so that the window fills
	c.net.setFilter(func(m *message) bool {
		if m.isResponse() {
			fill.Do(func() { time.Sleep(500 * time.Millisecond) })
		}
		return true
	})
	names := make([]string, cmp.Or(t.suite.Locks, 10_000))
	for i := range names {
		names[i] = fmt.Sprint(i)
	}
	var grants []*clientdriver.Grant
	for batch := range slices.Chunk(names, batchSize) {
		var calls []*clientdriver.Call
		for _, name := range batch {
			calls = append(calls, c.wait(name))
		}
		for _, call := range calls {
			grants = append(grants, c.granted(call))
		}
	}
	t.requireToken(grants[len(names)-1], 0, names[len(names)-1])
	for _, op := range []string{"check", "release"} {
		for batch := range slices.Chunk(grants, batchSize) {
			var calls []*clientdriver.Call
			for _, g := range batch {
				calls = append(calls, c.send(clientdriver.Request{Op: op, Grant: g.ID}))
			}
			for i, call := range calls {
				r, _ := c.result(call)
				t.require(r.OK, "the %s of grant %d reports that it was lost", op, batch[i].ID)
			}
		}
	}
	t.poll("every lock to be free", func() bool {
		for _, err := range t.real.client.List(t.ctx, t.prefix) {
			t.must(err)
			return false
		}
		return true
	})
}

// A claim is a time in which a worker, whose number is the record, was sure of a lock.
type claim = overlap.Hold[int]

// A contest is several processes that take turns at a few locks while their networks fail.
type contest struct {
	t     *trial
	names []string
	over  atomic.Bool

	mu     sync.Mutex         // guards the fields below
	claims map[string][]claim // by lock
	holds  int
}

func random(t *trial) {
	x := &contest{t: t, names: []string{"a", "b"}, claims: map[string][]claim{}}
	var clients []*client
	for range randomProcesses {
		clients = append(clients, t.client())
	}
	var running sync.WaitGroup
	defer running.Wait()
	for i, c := range clients {
		running.Go(func() { x.disturb(c, rand.New(rand.NewPCG(t.suite.Seed, uint64(i)))) })
		for k := range randomWorkers {
			worker := randomProcesses + i*randomWorkers + k
			running.Go(func() { x.work(c, worker, rand.New(rand.NewPCG(t.suite.Seed, uint64(worker)))) })
		}
	}
	t.sleep(cmp.Or(t.suite.Time, 4*time.Second))
	for deadline := time.Now().Add(patience); !x.hasEnough(); t.sleep(pollInterval) {
		t.expect(time.Now().Before(deadline), "the clients held a lock fewer than %d times", randomHoldsMin)
	}
	x.over.Store(true)
	running.Wait()
	for _, name := range x.names {
		x.requireExclusion(name)
		t.awaitLock(name, 0, 0)
	}
	t.end(ending{verdict: verdict.Pass, detail: fmt.Sprintf("%d holds, seed %d", x.holds, t.suite.Seed)})
}

// requireExclusion requires that a lock's holds did not overlap, and that their tokens increased.
func (x *contest) requireExclusion(name string) {
	claims := x.claims[name]
	slices.SortFunc(claims, func(a, b claim) int { return cmp.Compare(a.From, b.From) })
	var earlier overlap.Checker[int]
	for _, next := range claims {
		overlapping, outranking := earlier.Check(next)
		if overlapping.Record != nil {
			x.t.require(false, "lock %q, seed %d: worker %d was sure of it until %v, and worker %d from %v",
				name, x.t.suite.Seed, *overlapping.Record, time.Duration(overlapping.To),
				*next.Record, time.Duration(next.From))
		}
		if outranking.Record != nil {
			x.t.require(false, "lock %q, seed %d: worker %d held it with token %d, and worker %d later, with token %d",
				name, x.t.suite.Seed, *outranking.Record, outranking.Token, *next.Record, next.Token)
		}
		earlier.Add(next)
	}
}

func (x *contest) hasEnough() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.holds >= randomHoldsMin
}

// work records when its grants were certainly valid: from the arrival of the grant until the last
// successful check was requested.
func (x *contest) work(c *client, worker int, r *rand.Rand) {
	now := func() int64 { return int64(time.Since(x.t.began)) }
	for !x.over.Load() {
		name := x.names[r.IntN(len(x.names))]
		call := c.begin(request([]int64{0, 50, 500, 500}[r.IntN(4)], name))
		if response, _ := c.result(call, "unavailable", "lost"); !response.OK {
			x.t.sleep(pollInterval)
			continue
		}
		g := c.granted(call)
		held := claim{Record: &worker, Token: uint64(g.Tokens[0]), From: now()}
		// It holds on while its network is failing, so that leases expire.
		for checks := 1 + r.IntN(3); checks > 0 || c.net.isPartitioned(); checks-- {
			asked := now()
			if !c.valid(g) {
				break
			}
			held.To = asked + 1
			x.t.sleep(pollInterval / 4)
		}
		if held.To != 0 {
			x.mu.Lock()
			x.claims[name] = append(x.claims[name], held)
			x.holds++
			x.mu.Unlock()
		}
		c.result(c.send(clientdriver.Request{Op: "release", Grant: g.ID}), "unavailable")
	}
}

// disturb injects one fault after another.
func (x *contest) disturb(c *client, r *rand.Rand) {
	ttl := x.t.ttl
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	for x.t.sleep(upTo(ttl / 2)); !x.over.Load(); x.t.sleep(upTo(ttl / 2)) {
		lasts := upTo(ttl / 2)
		switch r.IntN(7) {
		case 0:
			c.net.setFilter(newTrap().cutAt((*message).isResponse))
		case 1:
			c.net.set(r.IntN(endpointCount), dead)
		case 2:
			c.net.set(r.IntN(endpointCount), hung)
		case 3:
			c.net.setFilter(silenceResponses)
		case 4:
			delay := upTo(ttl / 5)
			c.net.setFilter(func(m *message) bool {
				if !m.isRequest {
					time.Sleep(delay)
				}
				return true
			})
		case 5:
			c.net.setAll(hung)
			lasts += ttl
		case 6:
			_ = c.process.Pause() // not on every system
			lasts *= 3
		}
		x.t.sleep(lasts)
		_ = c.process.Resume()
		c.net.heal()
	}
}

// silenceResponses withholds a response and, as TCP would, everything after it on its connection.
func silenceResponses(m *message) bool {
	if m.isResponse() {
		m.conn.silent.Store(true)
	}
	return !m.isResponse()
}
