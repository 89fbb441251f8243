package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A congested is a server with flightsMax pipelines in flight, until resume is closed. A lock's
// token is the length of its name. It denies the name "denied", and is slow for "slow...".
type congested struct {
	*server
	resume chan struct{}

	mu        sync.Mutex
	pipelines [][]string // the first key of each call, except in the first flightsMax
}

func newCongested(t *testing.T) *congested {
	c := &congested{resume: make(chan struct{})}
	c.server = newPipelined(t, c.process)
	for range flightsMax {
		c.start(t.Context(), "slow")
	}
	return c
}

func (c *congested) process(ctx context.Context, commands []redis.Cmder) (first error) {
	var keys []string
	for _, command := range commands {
		keys = append(keys, command.Args()[3].(string))
	}
	if strings.HasPrefix(keys[0], "slow") {
		select {
		case <-c.resume:
		case <-ctx.Done():
		}
	} else {
		c.mu.Lock()
		c.pipelines = append(c.pipelines, keys)
		c.mu.Unlock()
	}
	for i, command := range commands {
		if watched, is := command.(watchedCmd); is {
			command = watched.Cmd
		}
		switch command := command.(*redis.Cmd); {
		case ctx.Err() != nil:
			command.SetErr(ctx.Err())
		case keys[i] == "denied":
			command.SetErr(errDenied)
		case command.Args()[1] == c.renewing.Hash():
			command.SetVal([]any{})
		default:
			command.SetVal([]any{int64(0), int64(len(keys[i]))})
		}
	}
	for _, command := range commands {
		first = errors.Join(first, command.Err())
	}
	return first
}

var errDenied = errors.New("NOPERM")

// start begins an acquire, whose token or error arrives on the channel.
func (c *congested) start(ctx context.Context, name string) <-chan any {
	result := make(chan any, 1)
	go func() {
		reply, err := c.acquire(ctx, "id", []api.LockSpec{backend.Exclusive(name)}, time.Minute, 0, asker{}, "")
		if err != nil {
			result <- err
			return
		}
		result <- int(reply.tokens[0])
	}()
	synctest.Wait()
	return result
}

// Each caller of a shared pipeline gets its own result, whatever happens to the other callers.
func TestSharedPipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCongested(t)
		impatient, cancel := context.WithCancel(t.Context())
		sender := c.start(impatient, "sender")
		denied := c.start(t.Context(), "denied")
		one := c.start(t.Context(), "a")
		canceled := c.start(impatient, "canceled")
		two := c.start(t.Context(), "bb")
		cancel()
		require.ErrorIs(t, (<-canceled).(error), context.Canceled)
		close(c.resume)
		require.ErrorIs(t, (<-sender).(error), context.Canceled)
		require.ErrorIs(t, (<-denied).(error), errDenied)
		require.Equal(t, 1, <-one)
		require.Equal(t, 2, <-two)
		require.Equal(t, [][]string{{"denied", "a", "bb"}, {"denied"}}, c.pipelines)
	})
}

func TestPipelinesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCongested(t)
		for range pipelineMax + 2 {
			c.start(t.Context(), "x")
		}
		require.Empty(t, c.pipelines, "more than flightsMax are in flight")
		close(c.resume)
		synctest.Wait()
		require.Len(t, c.pipelines, 2)
		require.ElementsMatch(t, []int{pipelineMax, 2}, []int{len(c.pipelines[0]), len(c.pipelines[1])})
	})
}

// A pipeline times out with its first call. A later one still gets all of its own time.
func TestDeadlinesInASharedPipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newCongested(t), time.Now()
		time.Sleep(time.Second)
		first := c.start(t.Context(), "slow too")
		time.Sleep(time.Second)
		second := c.start(t.Context(), "a")
		require.ErrorIs(t, (<-first).(error), context.DeadlineExceeded)
		require.Equal(t, time.Second+callTimeout, time.Since(began))
		require.Equal(t, 1, <-second)
	})
}

// A renewal, including the keys that it restores, waits for no acquire.
func TestRenewalPassesBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newCongested(t), time.Now()
		defer close(c.resume)
		for i := range 2 * pipelineMax {
			c.start(t.Context(), fmt.Sprint(i))
		}
		holds := []*localHold{{want: backend.Exclusive("held"), token: 1}}
		_, err := c.renew(t.Context(), holds, time.Minute)
		require.NoError(t, err)
		require.NoError(t, c.restore(t.Context(), holds, time.Minute))
		require.Zero(t, time.Since(began), "the renewal has waited")
	})
}

// Redlock does not wait for a slow server, but that server still gets the release.
func TestStragglerGetsRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCongested(t)
		m := masters{c.server}
		for range 2 {
			m = append(m, newHooked(t, func(redis.Cmder) any { return int64(0) }))
		}
		require.NoError(t, m.release(t.Context(), []*localHold{{want: backend.Exclusive("x")}}))
		close(c.resume)
		synctest.Wait()
		require.Equal(t, [][]string{{"x"}}, c.pipelines)
	})
}

func TestCloseEndsSharedPipelines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newCongested(t), time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		waiting := c.start(ctx, "slow too")
		cancel() // as Backend.Close does
		c.cancel()
		require.Error(t, (<-waiting).(error))
		require.Zero(t, time.Since(began))
		close(c.resume)
	})
}
