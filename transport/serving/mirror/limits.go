package mirror

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// holdDefault is how long a guarded lock stays valid after the last contact with Redis. No lock
	// is lost if Redis restarts within two thirds of it.
	holdDefault = 30 * time.Second
	// holdMin leaves time for several checks, and for the client to fetch its new deadline.
	holdMin = 3 * time.Second
	// holdMax is how long clients remember when they sent their commands.
	holdMax = time.Duration(api.GuardHoldMax)
	// checkPeriod bounds the time to detect a lost key, as after a restart without persistence.
	checkPeriod = time.Second
	// callTimeout bounds one script. It is far below holdMin to allow several attempts.
	callTimeout = time.Second
	// dialsMax is the connection pool size. Far fewer connections are needed: see newServer.
	dialsMax = 10_000
	// batchMax bounds the names per script, because a script blocks Redis.
	batchMax = 256
	// prefixesMax bounds the prefixes of each kind.
	prefixesMax = 64
	// troublesMax bounds the failed names of each kind that are kept, so that one call retries
	// them all. reportedMax bounds those in a health report.
	troublesMax, reportedMax = batchMax, 5
	// troubleLife is how long a failed name is retried after its last use: any key's longest TTL.
	troubleLife = max(holdMax+holdMax/2, publishedLife)

	// A key that another client holds is polled at random intervals in this range, as Redis clients
	// do.
	pollMin, pollMax = 25 * time.Millisecond, 100 * time.Millisecond
	// The backoff after an error doubles within this range.
	retryMin, retryMax = 50 * time.Millisecond, checkPeriod
	// subscribeRetryMax is longer, because exclusion does not depend on subscriptions.
	subscribeRetryMax = 30 * time.Second
	// failureLife is how long failed work outweighs a successful probe: until after its retry.
	failureLife = retryMax + 2*callTimeout
	// replicaMax is how long the address may lead to a replica before guarded grants end. It gives
	// DNS, a proxy or the sentinels time to follow a failover.
	replicaMax = 3 * time.Second
	// passingMax is how long the cluster may pass a key among its own clients. It then leaves the
	// key free for gapLife, so that a polling Redis client can get it.
	passingMax, gapLife = time.Second, 100 * time.Millisecond
	// positionLife is the TTL of the cluster's position among redis:// clients, and of a key that
	// is handed off to it. It outlasts most elections.
	positionLife = 3 * time.Second

	// publishedLife is the TTL of a published hash, which is refreshed after a third of it.
	publishedLife = time.Minute
	// unpublishedMax bounds the changed names that wait for Redis, or for this node to lead.
	unpublishedMax = 100_000
)

// keyLife returns the TTL of a guarded name's key. When a leader fails, its last write is at most a
// second old, so the next leader has more than half of hold to take over.
func keyLife(hold time.Duration) time.Duration { return hold + hold/2 }
