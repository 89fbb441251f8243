package overview

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// interval is the time between two summaries.
	interval = time.Second
	// pollInterval is how often changes are read meanwhile. A node keeps 65,536, which is enough for 600,000 a second.
	pollInterval = 100 * time.Millisecond
	// surveyInterval is how often the other nodes are polled. A survey older than surveyAgeMax is
	// left over from an earlier viewer, and is not shown.
	surveyInterval = 5 * time.Second
	surveyAgeMax   = 3 * surveyInterval

	// lingerTime is how long the work goes on without a viewer, so that what was counted is still
	// there if a page is loaded again, or chooses another lock.
	lingerTime = 5 * time.Second

	// rowsMax is the length of each list.
	rowsMax = 50
	// sessionsMax is that of the sessions: those with most, and those that hold what others wait for.
	sessionsMax = 150
	// momentMax is how long a session must hold or wait for something to be listed.
	momentMax = fsm.Second
	// glanceMax is how many holders, and waiters, a lock in a list has.
	glanceMax = 8
	// detailMax is how many of them the lock has that a viewer has chosen.
	detailMax = 100
	// chainsMax is how many locks are read because a holder of a listed one waits for them.
	chainsMax = 50

	// countedMax is for how many names, and for how many sessions, changes are counted: with their
	// latest changes, at most 12 MB.
	countedMax = 1 << 14
	// recentMax is how many changes of a name are kept.
	recentMax = 8
	// recentChosenMax is the same for a name that a viewer has chosen.
	recentChosenMax = 40
	// ownerShownMax shortens owners further: the dashboard has one line for each.
	ownerShownMax = 64
	// readAtOnce is how many names, or sessions, are read while the node applies nothing: for about 20 us.
	readAtOnce = 8
	// seedAtOnce is the same for the lengths of queues alone, when the first viewer comes.
	seedAtOnce = 1000

	// changesAtOnce is how many changes are read at once.
	changesAtOnce = 1024
	// fading is what is left of a count after a second. So rates are averages over about ten seconds.
	fading = 0.9
	// fadedMax is what is left of a grant after half a minute. A name that nobody has used since is not listed.
	fadedMax = 0.04
)
