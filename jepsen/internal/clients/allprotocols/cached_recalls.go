package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
)

const (
	// watchEvery is how often a caching client checks whether it owes a response to a recall.
	watchEvery = 200 * time.Millisecond
	// promptly is how soon each check must follow the previous one for the client to count as
	// responsive.
	promptly = 600 * time.Millisecond
)

// watchRecalls records the periods in which the client could have responded to a recall of a name,
// and did not. It runs until ctx ends.
//
// The time that a waiter waits would prove nothing, because the holder or the service might be
// slow. So the holder itself reads that its grant is cached and wanted, and shows between any two
// reads that its session's commands are executed promptly.
func (c *cacher) watchRecalls(ctx context.Context, name string) {
	var owed lockapi.Token
	period := history.Event{Name: name, Kind: history.Unanswered}
	end := func() {
		if period.To > period.From {
			period.What = fmt.Sprintf("client %d (%s) is responsive, and its cached grant with token %d is wanted",
				c.number, c.by, owed)
			c.record(period)
		}
	}
	defer end()
	for wait.For(ctx, nil, watchEvery) {
		token, now := c.wantedGrant(ctx, name), history.HostClock()
		if token == 0 || token != owed || now-period.To > int64(promptly) {
			end()
			owed, period.From = token, now
		}
		period.To = now
	}
}

// wantedGrant returns the token of a cached grant of the client that is wanted. It returns 0 if
// there is none, or if the client cannot both read and lock promptly.
func (c *cacher) wantedGrant(ctx context.Context, name string) lockapi.Token {
	ctx, done := context.WithTimeout(ctx, promptly)
	defer done()
	info, err := c.client.Inspect(ctx, name)
	i := slices.IndexFunc(info.Holders, func(h lockapi.Holder) bool {
		return h.Session == c.client.Session() && h.Cached && (h.Wanted || info.WaiterCount > 0)
	})
	if err != nil || i < 0 {
		return 0
	}
	probe, err := c.client.Mutex(fmt.Sprintf("probe of %s by client %d", name, c.number)).TryAcquire(ctx)
	if err != nil || probe.Release(ctx) != nil {
		return 0
	}
	return info.Holders[i].Token
}
