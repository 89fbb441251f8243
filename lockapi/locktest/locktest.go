// Package locktest lets a unit test lose a lock or partition a client, with no server.
//
//	locks := locktest.New(t)
//	client := locks.Client()
//	err := client.Mutex("reindex").Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
//		locks.Lose("reindex")
//		return reindex(ctx) // ctx is already canceled
//	})
//
// The clients are real ones, and the service is a cluster's state machine in memory (package mem).
// Each client stands for another process. With [NewFor], the service refuses what your fleet would.
//
// Leases, timeouts and max holds follow the clock of package time. In a testing/synctest bubble, a
// test therefore waits out a TTL without delay. Call New inside the bubble.
package locktest

import (
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// T is the part of testing.TB that a Service uses.
type T interface {
	Helper()
	Cleanup(func())
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// A Service is a lock service for one test. It is safe for concurrent use.
type Service struct {
	t       T
	machine *mem.Backend
	began   time.Time
	fleet   *lasting.Fleet  // nil unless the service is from NewFor
	options lockapi.Options // for Client

	mu      sync.Mutex // guards the fields below, and those of links and streams
	changed sync.Cond  // a partition has begun or healed, or a stream has progressed
	links   map[*lockapi.Client]*link
	streams map[*stream]struct{} // the open ones
}

// New returns a service without locks. Its tokens are higher than those of earlier tests and runs.
// When the test ends, it heals all partitions and closes its clients.
func New(t T) *Service {
	s := &Service{
		t: t, machine: mem.New(), began: time.Now(),
		links: make(map[*lockapi.Client]*link), streams: make(map[*stream]struct{}),
	}
	s.changed.L = &s.mu
	t.Cleanup(func() { _ = s.machine.Close() }) // never fails
	return s
}

// Client returns a new client with the default options, or with the fleet's after [NewFor].
func (s *Service) Client() *lockapi.Client {
	s.t.Helper()
	return s.ClientWith(s.options)
}

// ClientWith returns a new client. If the options are invalid, it stops the test.
func (s *Service) ClientWith(o lockapi.Options) *lockapi.Client {
	s.t.Helper()
	l := &link{machine: s.machine, service: s}
	// A client's own clock keeps running while the host sleeps, but stops in a bubble.
	now := func() time.Duration { return time.Since(s.began) }
	c, err := lockapi.New(session.Clocked{Backend: l, Now: now, IsFake: true}, o)
	if err != nil {
		s.t.Fatalf("locktest: %v", err)
	}
	s.mu.Lock()
	s.links[c] = l
	s.mu.Unlock()
	s.t.Cleanup(func() {
		s.Heal(c)
		_ = c.Close(context.Background()) // repeats the result if the test has closed it
	})
	return c
}

// Lose takes the lock from all its holders, as an operator's forced release does, and the next
// waiter gets it. A grant of several locks ends as a whole. If the lock is not held, or has more
// than 1,000 holders, the test fails.
//
// When Lose returns, the grants are invalid, and their contexts are canceled with lockapi.ErrLost.
// Callbacks such as Options.OnReport run later. A partitioned holder is the exception: it considers
// its grant valid until Heal or the end of its lease, so a test can have two holders and check its
// fencing.
func (s *Service) Lose(name string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.force(name); err != nil {
		s.t.Errorf("locktest: lose %q: %v", name, err)
	}
	s.awaitLosses()
}

// Partition disconnects a client from the service until Heal. Its calls wait until their contexts
// end. It loses its grants when its local lease ends, within Options.TTL, and the service then
// expires its session and passes its locks on. Outside a synctest bubble, that takes real time.
func (s *Service) Partition(c *lockapi.Client) {
	s.t.Helper()
	s.setPartitioned(c, true)
}

// Heal reconnects a client. When it returns, the client has noticed every Lose that it missed.
func (s *Service) Heal(c *lockapi.Client) {
	s.t.Helper()
	s.setPartitioned(c, false)
}

func (s *Service) setPartitioned(c *lockapi.Client, partitioned bool) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.links[c]
	if l == nil {
		s.t.Errorf("locktest: the client is not from this service")
		return
	}
	l.partitioned = partitioned
	s.changed.Broadcast()
	s.awaitLosses()
}

// awaitLosses waits until every connected client has handled its forced releases. mu must be held.
func (s *Service) awaitLosses() {
	for s.hasUnhandledLoss() {
		s.changed.Wait()
	}
}

func (s *Service) hasUnhandledLoss() bool {
	for st := range s.streams {
		if len(st.losses) > 0 && !st.link.partitioned {
			return true
		}
	}
	return false
}
