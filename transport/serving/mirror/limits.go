package mirror

import "time"

const (
	// checkPeriod bounds the time to detect lost data, as after a restart without persistence.
	checkPeriod = time.Second
	// callTimeout bounds one script.
	callTimeout = time.Second
	// dialsMax is the connection pool size. Far fewer connections are needed: see newServer.
	dialsMax = 10_000
	// batchMax bounds the names per script, because a script blocks Redis.
	batchMax = 256
	// prefixesMax bounds the prefixes, which every change is compared with.
	prefixesMax = 64
	// troublesMax bounds the failed names that are kept, so that one call retries them all.
	// reportedMax bounds those in a health report.
	troublesMax, reportedMax = batchMax, 5

	// The backoff after an error doubles within this range.
	retryMin, retryMax = 50 * time.Millisecond, checkPeriod
	// failureLife is how long failed work outweighs a successful probe: until after its retry.
	failureLife = retryMax + 2*callTimeout

	// publishedLife is the TTL of a published hash, which is refreshed after a third of it.
	publishedLife = time.Minute
	// agePeriod is how long a follower remembers a changed name at least. It outlasts an election.
	agePeriod = 45 * time.Second
	// unpublishedMax bounds the changed names that wait for Redis, or for this node to lead.
	unpublishedMax = 100_000
)
