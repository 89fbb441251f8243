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

	// helloTimeout is how long a node may take to greet the client before errors call it silent.
	helloTimeout = 1500 * time.Millisecond
	// connectTimeout is how long a TCP connection may take before the client tries another.
	connectTimeout = 2 * time.Second
	// settleTime is how long failed dials do not count after an endpoint has first named a new
	// cluster. It exceeds connectTimeout: an attempt might date from the client's own outage.
	settleTime = 3 * time.Second
	// dialTimeout limits connecting, and then the handshake, which can wait in a busy node's queue.
	dialTimeout = 16 * time.Second
	// A handshake gets less at first if its address is the client's only one, or if a link there
	// has gone silent; see timeoutAt.
	onlyAddressTimeout   = 2 * time.Second
	silentAddressTimeout = 500 * time.Millisecond
	// A search dials another address this long after the last, depending on the dials in progress.
	// One unfinished handshake suggests a hung node, and several suggest busy ones.
	staggerAfterConnect    = 50 * time.Millisecond
	staggerAfterHandshake  = 250 * time.Millisecond
	staggerAfterHandshakes = 1500 * time.Millisecond
	// searchPauseMin and searchPauseMax bound the pause after a handshake with a node that cannot
	// serve.
	searchPauseMin = 250 * time.Millisecond
	searchPauseMax = 4 * time.Second
	// electionWait is how long the client's node may go without a leader before the client looks
	// for one that has. If it is partitioned, a lease has only a few seconds left.
	electionWait = time.Second
	// A handshake that takes slowHandshake is slow. Up to slowEventsMax slow handshakes or
	// responses count, until there has been none for slowMemory.
	slowHandshake = time.Second
	slowMemory    = 20 * time.Second
	slowEventsMax = 2
	// clusterWait is how long a new client waits for the other endpoints to report their cluster,
	// after the first has.
	clusterWait = 500 * time.Millisecond
	// A follower's client moves to the leader after a random time, or after enough responses to
	// make up for the handshake.
	moveAfterMin       = 10 * time.Second
	moveAfterMax       = time.Minute
	moveAfterResponses = 100
	// checkInterval is the period of the link checks.
	checkInterval = 250 * time.Millisecond
	// silentChecks is how many checks (one second) may pass with nothing received while a response
	// is due. It doubles with each consecutive abandoned link, at most timeoutBackoffMax times;
	// otherwise a leaderless cluster would receive every command again each second.
	silentChecks      = 4
	timeoutBackoffMax = 4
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
	// stuckAfter is the minimum age at which a link is abandoned because of a stuck command.
	stuckAfter = 250 * time.Millisecond
	// avoidMin and avoidMax bound how long the client does not move to a leader whose address has
	// failed. The period doubles with each failure.
	avoidMin = time.Second
	avoidMax = 30 * time.Second
	// stableAfter is how long a link must work before its address is no longer avoided.
	stableAfter = 5 * time.Second
	// backoffMin and backoffMax bound the delay after a failed dial or read.
	backoffMin = 50 * time.Millisecond
	backoffMax = time.Second
	// inspectTimeout is how long one node may take to respond to Inspect or Status. It doubles with
	// each attempt, at most inspectBackoffMax times, because on slow disks every node may need
	// longer.
	inspectTimeout    = 3 * time.Second
	inspectBackoffMax = 2
	// watchSilence is how long a watch may stay silent. Nodes send a message every ten seconds.
	watchSilence = 15 * time.Second
	// windowSize is gRPC's flow-control window, in bytes.
	windowSize = 1 << 20
)
