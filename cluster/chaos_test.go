package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A chaosClient retries each command until it gets a definite response. Then it resends it to
// another node, which must not change anything.
type chaosClient struct {
	*testSession
	renewals api.Seq
	random   *rand.Rand
	errs     []error
}

func (s *chaosClient) errorf(format string, args ...any) {
	s.errs = append(s.errs, fmt.Errorf(format, args...))
}

// anyNode returns a random node. It may just have been stopped.
func (s *chaosClient) anyNode() *testNode {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	c := s.w.nodes[string(rune('a'+s.random.IntN(len(s.w.nodes))))]
	return &testNode{internalNode: c.internalNode, id: c.id}
}

// tryOnce submits c and waits for the response; false means that the outcome is unknown. Sometimes
// it sends c through another node at the same time.
func (s *chaosClient) tryOnce(c api.Command) (api.Result, bool) {
	at := s.anyNode()
	if at.Node == nil {
		time.Sleep(time.Millisecond)
		return api.Result{}, false
	}
	a := s.w.submit(at, c)
	if second := s.anyNode(); s.random.IntN(3) == 0 && second.Node != nil {
		s.w.submit(second, c)
	}
	select {
	case <-a.answered:
	case <-time.After(testTimeout):
		s.errorf("no answer from %s to %+v", at.id, c)
		return api.Result{}, false
	}
	s.w.t.Cleanup(func() {
		if n := len(a.responses()); n != 1 {
			s.w.t.Errorf("%d answers to one Submit", n)
		}
	})
	got := a.responses()[0]
	switch {
	case got.err == nil:
		got.result.DropBlocker() // it is not replicated, so a duplicate's response has none
		return got.result, true
	case !errors.Is(got.err, lockapi.ErrUnknown) && !errors.Is(got.err, lockapi.ErrUnavailable) &&
		!errors.Is(got.err, lockapi.ErrClosed):
		s.errorf("%s: %w", at.id, got.err)
	}
	return api.Result{}, false
}

func (s *chaosClient) retry(c api.Command) api.Result {
	var first api.Result
	for known := false; !known && len(s.errs) == 0; {
		first, known = s.tryOnce(c)
	}
	if again, known := s.tryOnce(c); known && again != first && !mayDiffer(&c, first, again) {
		s.errorf("%+v was answered %+v, and then %+v", c, first, again)
	}
	return first
}

// A grantLog checks that a name's tokens increase in log order.
type grantLog struct {
	mu     sync.Mutex
	tokens map[string]map[api.Index]api.Token
}

func (l *grantLog) add(name string, r api.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tokens[name] == nil {
		l.tokens[name] = make(map[api.Index]api.Token)
	}
	l.tokens[name][r.Index] = r.Token
}

func (s *chaosClient) run(operations int, log *grantLog) {
	for range operations {
		name := fmt.Sprintf("n%d", s.random.IntN(3))
		s.renewals++
		if r := s.retry(*clustertest.Renewal(s.id, s.renewals)); r.Status != api.StatusOK {
			s.errorf("renewal: %+v", r)
		}
		wait := api.Duration(0)
		if s.random.IntN(3) == 0 {
			wait = api.Forever
		}
		acquire := s.acquire(name, wait)
		got := s.retry(acquire)
		switch got.Status {
		case api.StatusBusy:
		case api.StatusQueued:
			abandon := s.next(api.Command{Op: api.OpAbandon, Target: acquire.Seq})
			if r := s.retry(abandon); r.Status != api.StatusOK && r.Status != api.StatusAbandoned {
				s.errorf("abandon: %+v", r)
			}
		case api.StatusOK:
			log.add(name, got)
			if r := s.retry(s.release(got.Grant)); r.Status != api.StatusOK && len(s.errs) == 0 {
				s.errorf("release of %+v: %+v", got, r)
			}
		default:
			s.errorf("acquire: %+v", got)
		}
		if len(s.errs) > 0 {
			return
		}
	}
}

// Whatever happens to nodes and connections, every Submit gets one response, every command takes
// effect once, and all nodes have the same state.
func TestChaos(t *testing.T) { bubble.Test(t, testChaos) }

func testChaos(t *testing.T) {
	w := newTestCluster(t, 3, func(c *Config) { c.TrailingLogs = 8; c.SnapshotBytes = 16 << 10 })
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	log := &grantLog{tokens: make(map[string]map[api.Index]api.Token)}
	var (
		clients sync.WaitGroup
		all     []*chaosClient
	)
	for i := range 6 {
		s := &chaosClient{testSession: w.open(w.leader(), 5*time.Minute), random: rand.New(rand.NewPCG(seed, uint64(i)))}
		all = append(all, s)
		clients.Go(func() { s.run(kit.Size(80, 30), log) })
	}
	random := rand.New(rand.NewPCG(seed, 99))
	for range kit.Size(12, 5) {
		w.injectFault(random)
	}
	clients.Wait()
	for _, s := range all {
		for _, err := range s.errs {
			t.Errorf("session %d: %v", s.id, err)
		}
	}
	w.wantSameState()
	for name, tokens := range log.tokens {
		for i, a := range tokens {
			for j, b := range tokens {
				if i < j && a >= b {
					t.Errorf("%s: token %d at entry %d, then %d at %d", name, a, i, b, j)
				}
			}
		}
	}
}

// injectFault causes one random fault and waits until the cluster works again.
func (w *testCluster) injectFault(random *rand.Rand) {
	w.t.Helper()
	victim := w.leader()
	if random.IntN(3) == 0 {
		victim = w.all()[random.IntN(3)]
	}
	switch random.IntN(4) {
	case 0:
		w.kill(victim)
		w.leader()
		w.restart(victim)
	case 1:
		w.partition(victim)
		w.until("a leader among the others", func() bool {
			for _, c := range w.all() {
				if c.leadership.Current().Proposer != nil && c.id != victim.id && c.Health() == nil {
					return true
				}
			}
			return false
		})
		w.partition()
	case 2:
		for _, c := range w.all() {
			c.listener.breakAll()
		}
	default:
		_ = victim.Transfer(w.ctx()) // a failure has no effect
	}
	for _, c := range w.all() {
		w.ready(c)
	}
}

// wantSameState waits until all nodes have applied the same entries, and compares their states.
func (w *testCluster) wantSameState() {
	w.t.Helper()
	w.until("all nodes to be level", func() bool {
		var first machine.Facts
		for i, c := range w.all() {
			f := c.machine.Facts()
			if i == 0 {
				first = f
			} else if f.Applied != first.Applied {
				return false
			}
			if f.Applied == first.Applied && f.Chain != first.Chain {
				w.t.Fatalf("at entry %d %s has %x, another node %x", f.Applied, c.id, f.Chain.Hash, first.Chain.Hash)
			}
		}
		return true
	})
	for _, c := range w.all() {
		if err := c.Err(); err != nil {
			w.t.Errorf("node %s: %v", c.id, err)
		}
	}
}

// mayDiffer reports whether a retry may get a different response. A renewal's result is always
// fresh. An acquire may first be reported as queued, and later get its result. (A lagging node may
// still give the first response after another node has given the second.)
func mayDiffer(c *api.Command, first, again api.Result) bool {
	return c.Op == api.OpRenew || first.Status == api.StatusQueued || again.Status == api.StatusQueued
}
