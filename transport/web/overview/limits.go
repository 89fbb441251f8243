package overview

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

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

	// rowsMax limits the length of each list.
	rowsMax = 50
	// sessionsMax limits the session list, which also includes sessions that block others.
	sessionsMax = 150
	// momentMax is how long a session must hold or wait for a lock to be listed.
	momentMax = fsm.Second
	// glanceMax limits the holders and waiters of a listed lock.
	glanceMax = 8
	// detailMax limits the holders and waiters of a chosen lock.
	detailMax = 100
	// chainsMax limits the locks that are read because the holder of a listed lock waits for them.
	chainsMax = 50

	// countedMax limits the locks, and the sessions, whose changes are counted. With their recent
	// events they use at most 12 MB.
	countedMax = 1 << 14
	// recentMax is how many events are kept per lock.
	recentMax = 8
	// recentChosenMax is how many are kept for a chosen lock.
	recentChosenMax = 40
	// ownerShownMax truncates owners to fit on one line of the dashboard.
	ownerShownMax = 64
	// readAtOnce is how many locks or sessions are read while blocking the state machine, for about
	// 20 µs.
	readAtOnce = 8
	// seedAtOnce is the batch size for the initial scan, which reads only counts.
	seedAtOnce = 1000

	// changesAtOnce is the batch size for reading changes.
	changesAtOnce = 1024
	// fading is applied to counts once a second, which averages rates over about ten seconds.
	fading = 0.9
	// fadedMax is what remains of one grant after 30 seconds. A lock that has been idle for that
	// long is not listed.
	fadedMax = 0.04
)
