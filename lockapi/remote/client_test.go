package remote

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
)

// TestClientsUnderFaults: several clients compete for a few locks while connections break,
// nodes restart and leaders change. A lock never has two holders, and tokens always increase.
func TestClientsUnderFaults(t *testing.T) {
	w := newWorld(t, 3)
	const clients, workers, names, rounds = 3, 4, 2, 25
	var mu sync.Mutex
	holders, tokens := make([]int, names), make([]api.Token, names)
	done := 0
	var wg sync.WaitGroup
	for range clients {
		c, err := lockapi.New(w.open(Options{}, 0, 1, 2), lockapi.Options{TTL: time.Minute})
		require.NoError(t, err)
		t.Cleanup(func() { c.Close(context.Background()) })
		for range workers {
			wg.Go(func() {
				for range rounds {
					i := rand.N(names)
					g, err := c.Mutex(fmt.Sprint("name/", i)).Acquire(context.Background())
					if err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					holders[i]++
					if holders[i] != 1 {
						t.Errorf("%d holders", holders[i])
					}
					if api.Token(g.Token) <= tokens[i] {
						t.Errorf("token %v after %v", g.Token, tokens[i])
					}
					tokens[i] = api.Token(g.Token)
					holders[i]--
					done++
					mu.Unlock()
					assert.NoError(t, g.Release(context.Background()))
				}
			})
		}
	}
	for i, over := 0, false; !over; i++ {
		n := w.nodes[i%3]
		switch i % 4 {
		case 0:
			n.proxy.Reset()
		case 1:
			w.setLeader((i + 1) % 3)
		case 2:
			n.stop()
			n.start()
		case 3:
			n.proxy.SetDown(true)
			w.setLeader(i % 3)
			n.proxy.SetDown(false)
		}
		mu.Lock()
		goal := done + 10
		mu.Unlock()
		until(t, "more commands are answered", func() bool {
			mu.Lock()
			defer mu.Unlock()
			over = done == clients*workers*rounds || t.Failed()
			return done >= goal || over
		})
	}
	wg.Wait()
}

// TestOpenByURL: importing this package is enough for lockapi.Open to open its URLs.
func TestOpenByURL(t *testing.T) {
	w := newWorld(t, 2)
	ctx := context.Background()
	c, err := lockapi.Open(ctx, "lockd://"+w.nodes[0].proxy.Address()+","+w.nodes[1].proxy.Address()+"?spread=1",
		lockapi.Options{})
	require.NoError(t, err)
	g, err := c.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	if !g.Valid() || g.Token == 0 {
		t.Errorf("got %+v; want a valid grant with a token", g)
	}
	assert.NoError(t, g.Release(ctx))
	assert.NoError(t, c.Close(ctx))
}
