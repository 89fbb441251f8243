package overview

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// SilenceMax is how long a page stays current without a newer page or a heartbeat.
const SilenceMax = 3 * interval

const (
	// interval is the time between two summaries.
	interval = time.Second
	// pollInterval is how often changes are read. A node buffers 65,536, enough for 600,000 per
	// second.
	pollInterval = 100 * time.Millisecond
	// surveyInterval is how often the other nodes are polled. A survey older than surveyAgeMax is
	// left over from an earlier viewer, and is not shown.
	surveyInterval = 5 * time.Second
	surveyAgeMax   = 3 * surveyInterval

	// lingerTime is how long the board keeps running without viewers, so that the counts survive a
	// page reload or the choice of another lock.
	lingerTime = 5 * time.Second

	// deadlockAgeMax is how long a rejected deadlock is shown.
	deadlockAgeMax = 24 * api.Hour
	// longWaitMin is the shortest wait that counts as long.
	longWaitMin = 60 * api.Second
	// scanInterval is the time between two searches for long waits, which visit every queue.
	scanInterval = 10 * time.Second
	// examinedMax is how many of the longest waits a scan examines, and longWaitsMax how many it
	// keeps for all viewers together. The longest ones tend to be standbys.
	examinedMax, longWaitsMax = 1000, 100

	// rowsMax limits the length of each list.
	rowsMax = 50
	// searchMax limits the names that one search by prefix visits and counts.
	searchMax = 10_000
	// sessionsMax limits the session list, which also includes sessions that block others.
	sessionsMax = 150
	// sessionAgeMin is how long a session must hold or wait for a lock to be listed.
	sessionAgeMin = api.Second
	// listedMax limits the holders and waiters of a listed lock.
	listedMax = 8
	// detailMax limits the holders and waiters of a chosen lock.
	detailMax = 100
	// chainsMax limits the locks that are read because the holder of a listed lock waits for them.
	chainsMax = 50

	// countedMax limits the locks, and the sessions, whose changes are counted. They use at most 12
	// MB.
	countedMax = 1 << 14
	// eventsMax is how many events are kept for a chosen lock, in at most 400 kB.
	eventsMax = 256
	// recentMax is how many of them are listed.
	recentMax = 40
	// clientShownMax truncates a name that comes from a Redis value. All other names fit.
	clientShownMax = 512
	// ownerShownMax truncates long values and reasons. An owner, which can end in a URL, fits.
	ownerShownMax = api.OwnerSizeMax
	// seedBatchSize is the batch size for the initial scan, which reads only counts.
	seedBatchSize = 1000

	// changeBatchSize is the batch size for reading changes.
	changeBatchSize = 1024
	// decayFactor is applied to counts once a second, which averages rates over about ten seconds.
	decayFactor = 0.9
	// idleThreshold is what remains of one grant after 30 seconds. A lock that has been idle for
	// that long is not listed.
	idleThreshold = 0.04
)
