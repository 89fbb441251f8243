package remote

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/internal/async"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

func TestCapabilities(t *testing.T) {
	all := fmt.Sprintf("%+v", new(Backend).Capabilities())
	require.NotContains(t, all, "false")
}

func TestInspectRetriesWithLongerTimeouts(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		for _, factor := range []time.Duration{1, 2, 4, 4} {
			s.steps <- func(stream grpc.ServerStream) error {
				deadline, _ := stream.Context().Deadline()
				assert.Equal(t, factor*inspectTimeout, time.Until(deadline))
				return wire.StatusError(&backend.OverloadError{RetryAfter: time.Second})
			}
		}
		s.expect(&lockdv1.InspectRequest{Jobs: true}, &lockdv1.InspectResponse{})
		began := time.Now()
		_, err := b.Inspect(t.Context(), backend.Query{Jobs: true})
		assert.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(began), 4*time.Second, "the node's delay was ignored")
		assert.EqualValues(t, 1, s.links.Load())
	})
}

func TestRepliesExceedDefaultSizeOfGRPC(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		long := strings.Repeat("x", 4<<20)
		s.expect(&lockdv1.InspectRequest{}, &lockdv1.InspectResponse{Locks: []*lockdv1.Lock{{Name: long}}})
		_, err := b.Inspect(t.Context(), backend.Query{})
		require.NoError(t, err)
		s.expect(&lockdv1.WatchRequest{}, &lockdv1.Events{Events: []*lockdv1.Event{{Name: long}}})
		for _, err = range b.Watch(t.Context(), backend.WatchQuery{}) {
			break
		}
		require.NoError(t, err)
	})
}

func TestLaterHellosUpdateDiagnosis(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		require.NoError(t, b.Diagnose())
		s.leaderless.Store(true)
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1"}
		pass(time.Minute)
		require.Contains(t, s.log.String(), "run lockd status --endpoints a:1")
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", AwaitsBackup: true}
		synctest.Wait()
		assert.ErrorIs(t, b.Diagnose(), errAwaitsBackup)
		s.hellos <- &lockdv1.Hello{ClusterId: "c2", Node: "n1", Predecessors: []string{"c1"}}
		synctest.Wait()
		require.NoError(t, b.Close())
		assert.NoError(t, b.Diagnose())
	})
}

// The link is closed, and its address is avoided until the next link has proved stable.
func TestConnectedNodeJoinsAnotherCluster(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		for links := int32(2); links < 4; links++ {
			s.hellos <- &lockdv1.Hello{ClusterId: "c2", Node: "n1"}
			pass(avoidMin / 2)
			assert.Equal(t, links, s.links.Load())
			assert.True(t, b.book.avoids("a:1", time.Now()))
			assert.False(t, b.book.avoids("a:1", time.Now().Add(avoidMin)))
			pass(2 * stableAfter)
		}
	})
}

// A node withholds its responses during the grace period after a restore. It has not gone silent.
func TestGracePeriodIsDiagnosed(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n1", InGracePeriod: true}
		open := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour}
		go func() { _, _ = b.Do(t.Context(), open) }()
		for range 2 * silentChecks {
			pass(checkInterval)
			assert.ErrorIs(t, b.Diagnose(), errGracePeriod)
		}
		require.Positive(t, s.pings.Load(), "no response was overdue")
	})
}

// Clients would silently fall back to a goroutine for each session.
func TestClientsFindTheAsyncVariants(t *testing.T) {
	require.NotNil(t, async.Of(newWorld(t, 1).open(Options{}, 0)), "the backend has none")
}

// idleBackend returns a backend without goroutines, and its link, which sends nothing.
func idleBackend() (*Backend, *link) {
	b := &Backend{book: newAddressBook(nil), sessions: make(map[api.SessionID]*session), pruneAt: sessionsKept}
	b.link = &link{out: wire.NewPacker(), changed: make(chan struct{}, 1), attaches: make(map[api.Key]pendingAttach)}
	return b, b.link
}

// A probe is a caller that does not block.
type probe struct {
	*call  // valid until done
	ticket pending.Ticket
	done   bool
	result api.Result
	err    error
}

// start submits c to an idle backend.
func (b *Backend) start(c *api.Command) (p *probe, err error) {
	p = &probe{}
	p.ticket, err = b.submit(c, nil, func(_ api.Key, r api.Result, err error) { p.done, p.result, p.err = true, r, err })
	b.mu.Lock()
	defer b.mu.Unlock()
	p.call = b.pending.Find(p.ticket)
	return p, err
}

// deliver makes an idle backend receive outcomes on l.
func (b *Backend) deliver(l *link, outcomes ...wire.Outcome) {
	var out pending.Responses
	b.receive(l, outcomes, &out)
	out.Deliver()
}

// If a node responds that a command's outcome is unknown, a caller that gives up gets ErrUnknown.
func TestUnknownRefusal(t *testing.T) {
	for refusal, unknown := range map[lockdv1.Refusal]bool{
		lockdv1.Refusal_REFUSAL_UNKNOWN: true, lockdv1.Refusal_REFUSAL_UNAVAILABLE: false,
	} {
		b, l := idleBackend()
		a := &call{State: callState{sentOn: l}}
		b.handleRefusal(l, a, &wire.Outcome{Refusal: refusal}, nil)
		if a.State.mayHaveEffect() != unknown {
			t.Errorf("%v: mayHaveEffect returns %t", refusal, a.State.mayHaveEffect())
		}
	}
}

// A lastRead remembers the lock that its backend has returned last.
type lastRead struct {
	*Backend
	lock api.LockView
}

func (b *lastRead) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	v, err := b.Backend.Inspect(ctx, q)
	if err == nil {
		b.lock = v.Locks[0]
	}
	return v, err
}

func TestSmallQuestionsTransferNoCrowd(t *testing.T) {
	w, ctx := newWorld(t, 1), t.Context()
	b := &lastRead{Backend: w.open(Options{}, 0)}
	c, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(ctx)
	const crowd = 3
	for range crowd {
		_, err := c.Semaphore("full", crowd).Acquire(ctx, 1)
		require.NoError(t, err)
	}
	for name, read := range map[string]func(){
		"IsLocked": func() {
			locked, err := c.Semaphore("full", crowd).IsLocked(ctx)
			assert.NoError(t, err)
			assert.True(t, locked)
		},
		"Load": func() { _, _ = c.Load(ctx, "full") },
		"Observe": func() {
			for _, err := range election.Observe(ctx, c, "full") {
				assert.NoError(t, err)
				break
			}
		},
	} {
		all, err := c.Inspect(ctx, "full")
		require.NoError(t, err)
		assert.Len(t, all.Holders, crowd)
		read()
		assert.Len(t, b.lock.Holders, 1, name)
	}
}

func TestBriefReadHasTheWaitChainOnRequest(t *testing.T) {
	w, ctx := newWorld(t, 1), t.Context()
	c, err := lockapi.New(w.machine, lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(ctx)
	for name, owner := range map[string]string{"a": "ann", "b": "bob"} {
		_, err := c.Mutex(name).WithReentrantOwner(owner).Acquire(ctx)
		require.NoError(t, err)
	}
	c.Mutex("b").WithReentrantOwner("ann").AcquireAsync(ctx)
	until(t, "ann waits", func() bool {
		lock, err := c.Inspect(ctx, "b")
		return err == nil && lock.WaiterCount == 1
	})
	b := w.open(Options{}, 0)
	for chain, links := range map[bool]int{false: 0, true: 1} {
		v, err := b.Inspect(ctx, backend.Query{Name: "a", Brief: true, Chain: chain})
		require.NoError(t, err)
		assert.Len(t, v.Locks[0].WaitChain, links)
	}
}

func TestStoresReachOnlyWatchesThatAsk(t *testing.T) {
	w, ctx := newWorld(t, 1), t.Context()
	holder, err := lockapi.New(w.machine, lockapi.Options{})
	require.NoError(t, err)
	defer holder.Close(ctx)
	for stores, want := range map[bool]api.ChangeKind{false: api.ChangeEnded, true: api.ChangeStored} {
		grant, err := holder.Mutex("a").Acquire(ctx)
		require.NoError(t, err)
		started := false
		for events, err := range w.open(Options{}, 0).Watch(ctx, backend.WatchQuery{Stores: stores}) {
			require.NoError(t, err)
			if len(events.All) > 0 {
				assert.Equal(t, want, events.All[0].Kind)
				assert.EqualValues(t, grant.Token, events.All[0].Token)
				break
			}
			if !started {
				require.NoError(t, grant.Store(ctx, "value"))
				require.NoError(t, grant.Release(ctx))
			}
			started = true
		}
	}
}
