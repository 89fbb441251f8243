package usage

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
)

// takeAll takes as much as an identity can get.
func takeAll(a *Account, r Resource, by Rank) (n int) {
	for a.Take(r, 1, by) == nil {
		n++
	}
	return n
}

// A greedy identity leaves enough for other identities, its own releases and operators. The error
// names the limit and the identity, and gives advice.
func TestGreedy(t *testing.T) {
	u := New().WithLimit(Requests, 128)
	greedy := u.Of("mallory")
	if n := takeAll(greedy, Requests, Ordinary); n < 20 || n > 32 {
		t.Errorf("%d waits", n)
	}
	if n := takeAll(greedy, Requests, Urgent); n < 20 {
		t.Errorf("%d releases after that", n)
	}
	for i := range 8 {
		takeAll(u.Of(fmt.Sprint("accomplice ", i)), Requests, Urgent)
	}
	err := greedy.Take(Requests, 1, Urgent)
	for _, part := range []string{"requests and streams in progress at this node", "mallory has reached its quota, ",
		"cancel them"} {
		if !errors.Is(err, lockapi.ErrOverloaded) || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v; want ErrOverloaded with %q", err, part)
		}
	}
	assert.NoError(t, u.Of("alice").Take(Requests, 1, Ordinary), "another identity")
	_, err = u.Take("mallory", Requests, 1, Operator)
	assert.NoError(t, err, "an operator at the same address")
}

// Operator requests cannot exhaust the quotas or the reserve, because any client can send some of
// them.
func TestGreedyOperator(t *testing.T) {
	u, n := New().WithLimit(Requests, 1024), 0
	for ; n < 2000; n++ {
		if _, err := u.Take("mallory", Requests, 1, Operator); err != nil {
			break
		}
	}
	if err := u.Of("alice").Take(Requests, 50, Ordinary); err != nil {
		t.Errorf("after %d requests, another identity: %v", n, err)
	}
	takeAll(u.Of("bob"), Requests, Urgent)
	_, err := u.Take("bob", Requests, 1, Operator)
	assert.NoError(t, err, "another operator")
}

// A limited number of an identity's requests run concurrently, and the rest wait in FIFO order.
func TestRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New().Of("mallory")
		var running, most, last atomic.Int64
		for i := range int64(5 * runningMax) {
			go func() {
				a.Running.Enter()
				defer a.Running.Leave()
				if n := running.Add(1); n > most.Load() {
					most.Store(n)
				}
				defer running.Add(-1)
				if i >= runningMax && last.Swap(i/runningMax) > i/runningMax {
					t.Errorf("%d came too late", i)
				}
				time.Sleep(time.Second)
			}()
			synctest.Wait()
		}
		began := time.Now()
		time.Sleep(time.Hour)
		synctest.Wait()
		if most.Load() != runningMax || running.Load() != 0 || !a.isIdle() || time.Since(began) != time.Hour {
			t.Errorf("%d at a time, %d still run", most.Load(), running.Load())
		}
	})
}

// A connection's usage follows it to another identity and is released on close. Later releases have
// no effect.
func TestConn(t *testing.T) {
	u, admitted := New().WithLimit(Connections, 8), 0
	address, alice := u.Of("10.0.0.1"), u.Of("alice")
	c := u.Open("10.0.0.1", func() { admitted++ })
	for range takeAll(address, Connections, Urgent) {
		defer address.Free(Connections, 1)
	}
	if err := c.Admit("10.0.0.1", Urgent); err == nil || admitted != 0 {
		t.Errorf("one more from a full address: %v", err)
	}
	if err := errors.Join(c.Admit("alice", Urgent), c.Admit("alice", Urgent)); err != nil || admitted != 1 {
		t.Errorf("got %v, %d; want 1", err, admitted)
	}
	c.Add(UnreadBytes, 100)
	if err := c.Admit("bob", Urgent); err != nil || admitted != 1 || !alice.isIdle() ||
		u.Of("bob").used[UnreadBytes].Load() != 100 {
		t.Errorf("got %v, %+v; want the usage to move from alice to bob", err, alice)
	}
	c.Close()
	c.Close()
	c.Add(UnreadBytes, -100)
	if !u.Of("bob").isIdle() || u.Total(UnreadBytes) != 0 {
		t.Errorf("after its end: %+v", u.Of("bob"))
	}
}

// Transient addresses leave no accounts behind, and the totals stay correct.
func TestAccountsAreForgotten(t *testing.T) {
	u := New()
	kept := u.Of("kept")
	kept.Add(Requests, 1)
	var clients sync.WaitGroup
	for g := range 4 {
		clients.Go(func() {
			for i := range 10 * accountsMin {
				a := u.Of(fmt.Sprint(g, "/", i))
				assert.NoError(t, a.Take(Requests, 1, Urgent))
				a.Free(Requests, 1)
			}
		})
	}
	clients.Wait()
	u.Of("last") // many accounts created during a sweep might remain until now
	if n := u.known.Load(); n > accountsMin || u.Total(Requests) != 1 || u.Of("kept") != kept {
		t.Errorf("%d accounts, %d requests", n, u.Total(Requests))
	}
}
