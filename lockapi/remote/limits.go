package remote

import "time"

const (
	// endpointsMax limits the given and learned addresses. A cluster has at most 64 members.
	endpointsMax = 128
	// pollMin and pollMax bound the backoff for polling endpoints whose cluster is unknown.
	pollMin = 5 * time.Second
	pollMax = time.Minute
	// sessionsKept is the session count at which unused sessions are removed.
	sessionsKept = 1 << 14
	// opensMax limits concurrent opens; see waitToOpen.
	opensMax = 256

	// helloTimeout limits the time from dialing a node to its first frame, which nodes send
	// immediately.
	helloTimeout = 1500 * time.Millisecond
	// helloTimeoutMax is the longest handshake that the client adapts to; see measureHandshake.
	helloTimeoutMax = 15 * time.Second
	// stagger is the delay between dialing consecutive endpoints. If the first is healthy, most of
	// the others are never dialed.
	stagger = 20 * time.Millisecond
	// raceWait is how long the client waits for a better node after the first one responds. Before
	// the first link, it also waits this long for the other endpoints to report their cluster.
	raceWait = 500 * time.Millisecond
	// lookupWait is how long a dial waits for a lookup if an earlier one has succeeded.
	lookupWait = 100 * time.Millisecond
	// checkInterval is the period of the link checks.
	checkInterval = 250 * time.Millisecond
	// silentChecks is how many checks (one second) may pass with nothing received while a response
	// is due. It doubles with each consecutive abandoned link, at most silenceDoublings times;
	// otherwise a leaderless cluster would receive every command again each second.
	silentChecks     = 4
	silenceDoublings = 4
	// responseChecks is how many checks (four seconds) may pass with only pongs received while a
	// response is due. It doubles like silentChecks.
	responseChecks = 16
	// One more silent check is allowed per sessionsPerCheck sessions, up to extraChecksMax (two
	// seconds).
	sessionsPerCheck = 4096
	extraChecksMax   = 8
	// idleChecks is how many checks (two seconds) a link with sessions may stay quiet, with no
	// response due, before the client sends a heartbeat.
	idleChecks = 8
	// leaderlessChecks is how many checks (one second) the node may go without a leader before the
	// client looks for one that has. If it is partitioned, a lease has only a few seconds left.
	leaderlessChecks = 4
	// suspectAfter is the minimum age at which a link is abandoned because of a stuck command.
	suspectAfter = 250 * time.Millisecond
	// avoidMin and avoidMax bound how long a failed address is tried last. The period doubles with
	// each failure.
	avoidMin = time.Second
	avoidMax = 30 * time.Second
	// stableAfter is how long a link must work before its address is no longer avoided.
	stableAfter = 5 * time.Second
	// backoffMin and backoffMax bound the delay between rounds over all endpoints.
	backoffMin = 50 * time.Millisecond
	backoffMax = time.Second
	// leaderlessBackoffMax replaces backoffMax while the client is connected to a leaderless node.
	leaderlessBackoffMax = 4 * time.Second
	// inspectTimeout is how long one node may take to respond to Inspect or Status. It doubles with
	// each attempt, at most inspectDoublings times, because on slow disks every node may need
	// longer.
	inspectTimeout   = 3 * time.Second
	inspectDoublings = 2
	// watchSilence is how long a watch may stay silent. Nodes send a message every ten seconds.
	watchSilence = 15 * time.Second
	// windowSize is gRPC's flow-control window, in bytes.
	windowSize = 1 << 20
)
