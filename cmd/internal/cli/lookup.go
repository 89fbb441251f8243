package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// lookupPoll is how often awaitLookup checks the backend, which connects meanwhile.
const lookupPoll = 5 * time.Millisecond

// awaitLookup waits while a cluster's backend has no address to dial yet, and returns for how long.
func awaitLookup(ctx context.Context, b backend.Backend) time.Duration {
	cluster, ok := b.(backend.Diagnoser)
	if !ok {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, dnscache.AwaitMax)
	defer cancel()
	began := time.Now()
	for ctx.Err() == nil && awaitsDNS(cluster.Diagnose()) {
		wait.For(ctx, nil, lookupPoll)
	}
	return time.Since(began)
}

// awaitsDNS reports whether err says that no endpoint has been looked up yet.
func awaitsDNS(err error) bool {
	unreached, is := errors.AsType[*remote.UnreachedError](err)
	return is && !slices.ContainsFunc(unreached.Endpoints, func(e remote.EndpointError) bool {
		return !errors.Is(e.Err, dnscache.ErrPending)
	})
}
