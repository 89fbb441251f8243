package storetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
)

// RandomAcquires has several processes try, wait, time out and reenter, as readers and writers of
// one or two names, while their lag varies. It checks exclusion and tokens, and that the names are
// free afterwards. url returns a process's URL.
func RandomAcquires(t *testing.T, url func(*Lag) string) {
	l := ledger{t: t, holds: make(map[string][]*ledgerHold)}
	end := time.Now().Add(20 * time.Second)
	var clients []*lockapi.Client
	var all sync.WaitGroup
	for process := range 3 {
		lag := new(Lag)
		c := User(t, url(lag), lockapi.Options{TTL: 10 * time.Minute})
		clients = append(clients, c)
		for worker := range 4 {
			all.Go(func() {
				for time.Now().Before(end) && !t.Failed() {
					lag.Set(rand.N(time.Millisecond << rand.N(5)))
					l.use(c, fmt.Sprint(process, "/", worker%3))
				}
			})
		}
	}
	all.Wait()
	for _, c := range clients {
		assert.NoError(t, Hold(t, c.All(lockapi.Exclusive("x"), lockapi.Exclusive("y"))).Release(t.Context()))
	}
	t.Logf("%d holds of x, %d of y", len(l.holds["x"]), len(l.holds["y"]))
}

// A ledger records the holds that clients have seen.
type ledger struct {
	t     *testing.T
	mu    sync.Mutex
	holds map[string][]*ledgerHold // by name
}

type ledgerHold struct {
	owner         string
	token         lockapi.Token
	shared, ended bool
}

// use makes one random acquire, and releases what it gets.
func (l *ledger) use(c *lockapi.Client, owner string) {
	names := [][]string{{"x"}, {"y"}, {"x", "y"}}[rand.N(3)]
	shared := rand.N(2) == 0
	spec := lockapi.Exclusive
	if shared {
		spec = lockapi.Shared
		owner += "/reader"
	}
	var specs []lockapi.LockSpec
	for _, name := range names {
		specs = append(specs, spec(name))
	}
	lock := c.All(specs...).WithReentrantOwner(owner)
	acquire := lock.Acquire
	if rand.N(4) == 0 {
		acquire = lock.TryAcquire
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), rand.N(50*time.Millisecond<<rand.N(7)))
	defer cancel()
	g, err := acquire(ctx)
	if err != nil {
		if !errors.Is(err, context.DeadlineExceeded) {
			assert.ErrorIs(l.t, err, lockapi.ErrNotAcquired, "an acquire")
		}
		return
	}
	var holds []*ledgerHold
	for _, name := range names {
		holds = append(holds, l.add(name, &ledgerHold{owner: owner, token: g.TokenOf(name), shared: shared}))
	}
	time.Sleep(rand.N(20 * time.Millisecond))
	l.mu.Lock()
	for _, h := range holds {
		h.ended = true
	}
	l.mu.Unlock()
	assert.NoError(l.t, g.Release(l.t.Context()))
}

// add checks a new hold against all earlier ones.
func (l *ledger) add(name string, h *ledgerHold) *ledgerHold {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.holds[name], h.contradicts); i >= 0 {
		l.t.Errorf("%s: %+v follows %+v", name, h, l.holds[name][i])
	}
	l.holds[name] = append(l.holds[name], h)
	return h
}

func (h *ledgerHold) contradicts(earlier *ledgerHold) bool {
	switch {
	case h.token == earlier.token:
		return h.owner != earlier.owner // otherwise it is a reentry
	case h.shared && earlier.shared:
		return false
	}
	return !earlier.ended || h.token < earlier.token
}
