package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

const (
	// settleTimeout bounds every wait. It is far above an expiring session and a fleet's
	// replacements, so a cluster that exceeds it is stuck, and not slow.
	settleTimeout = time.Minute
	pollInterval  = 100 * time.Millisecond
)

// A world is a cluster, its clients, and the network between them.
type world struct {
	t       *testing.T
	plan    plan
	network *memnet.Network
	nodes   []*node
	clients []*client
	log     kit.LogBuffer // of all nodes and clients, during this step
	random  *rand.Rand    // for the choices that a plan leaves open
	costs   costs         // of the single faults so far

	background   sync.WaitGroup // the clients' calls
	bulk         *client        // sends the large commands
	largeSent    int
	largePending atomic.Int32

	busy     *lock         // changes hands all the time, and so shows when grants stop
	quiet    *lock         // is held through several steps, by clients that only renew
	lastTurn chan struct{} // closed after the last step

	mu      sync.Mutex       // guards the fields below
	errs    map[string]error // during this step, by node or client
	excused []string         // the clients that this step has kept from the quorum
}

// newWorld returns a settled cluster with its clients.
func newWorld(t *testing.T, p plan) *world {
	w := newIdleWorld(t, p)
	for _, l := range []*lock{w.busy, w.quiet} {
		w.addClient(l, false)
		w.addClient(l, false)
		w.addClient(l, true)
	}
	w.settle()
	return w
}

// newIdleWorld returns a settled cluster whose only client is the one for large commands.
func newIdleWorld(t *testing.T, p plan) *world {
	w := &world{
		t: t, plan: p, network: memnet.New(p.delay), lastTurn: make(chan struct{}), errs: make(map[string]error),
		random: rand.New(rand.NewPCG(p.seed, 1)),
		busy:   &lock{name: "busy", holdFor: p.scaled(250 * time.Millisecond), ttl: p.ttl()},
		quiet:  &lock{name: "quiet", holdFor: p.scaled(40 * time.Second), ttl: p.ttl()},
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the log of the last step:\n%s", w.log.String())
		}
	})
	for range p.nodes {
		w.addNode()
	}
	w.repair()
	w.await("no cluster has formed", w.nodesUnsettled)
	w.bulk = w.connect(100, false)
	return w
}

func (w *world) settle() {
	w.await("the cluster has not settled", func() error {
		if err := w.nodesUnsettled(); err != nil {
			return err
		}
		return w.clientsUnsettled()
	})
}

// awaitGrant waits for the busy lock's next grant.
func (w *world) awaitGrant(failure string) {
	began := time.Now()
	w.await(failure, func() error { return w.busy.notGrantedSince(began) })
}

// await polls until obstacle returns nil.
func (w *world) await(failure string, obstacle func() error) {
	deadline := time.Now().Add(w.plan.scaled(settleTimeout))
	for err := obstacle(); err != nil; err = obstacle() {
		if time.Now().After(deadline) {
			require.NoError(w.t, err, failure)
		}
		// A fixed interval can match the busy lock's period, and always find it without a holder.
		time.Sleep(pollInterval/2 + rand.N(pollInterval))
	}
}

// report records the result of a node's or a client's call.
func (w *world) report(id string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.errs[id] = errors.Join(w.errs[id], fmt.Errorf("%s: %w", id, err))
	}
}

// excuse makes the next takeErrors omit a client's or a node's errors.
func (w *world) excuse(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.excused = append(w.excused, id)
}

// takeErrors returns what was reported since the last call.
func (w *world) takeErrors() (all error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, err := range w.errs {
		if !slices.Contains(w.excused, id) {
			all = errors.Join(all, err)
		}
	}
	clear(w.errs)
	w.excused = nil
	return all
}

func (w *world) context() context.Context {
	ctx, cancel := context.WithTimeout(w.t.Context(), w.plan.scaled(settleTimeout))
	w.t.Cleanup(cancel)
	return ctx
}

func (w *world) logger(id string) *slog.Logger {
	return slog.New(slog.NewTextHandler(&w.log, nil)).With("at", id)
}
