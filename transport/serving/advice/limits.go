package advice

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// pollInterval is how often changes are read. A node buffers 65,536, enough for 600,000 per
	// second.
	pollInterval = 100 * time.Millisecond
	// changeBatchSize is the batch size for reading changes.
	changeBatchSize = 1024
	// workPerPoll is the work budget per poll, in name comparisons: at most 3 ms. Changes beyond it
	// are skipped, which is acceptable because programs repeat their lock orders.
	workPerPoll = 2 * changeBatchSize * changeWork
	// changeWork is the fixed cost of a change, and stepWork the fixed cost of a search step.
	changeWork, stepWork = 128, 16
	// scanInterval is the time between scans of the queues and sessions.
	scanInterval = 10 * time.Second
	// scanBatchSize is how many queues or sessions a scan reads while blocking the state machine,
	// for under 0.2 ms.
	scanBatchSize = 500

	// Each table below holds up to twice its limit. With typical names they use at most 30 MB in
	// total.

	// holdsMax limits grants, and owners with grants.
	holdsMax = 1 << 13
	// ordersMax limits the locks that start an order.
	ordersMax = 1 << 12
	// queuesMax limits locks with waiters, and waits.
	queuesMax = 1 << 12
	// cyclesMax limits cycles.
	cyclesMax = 100

	// heldMax is how many of a requester's most recent locks are considered.
	heldMax = 16
	// fromMax is how many orders can start with one lock.
	fromMax = 16
	// cycleLengthMax limits the length of a cycle, and searchMax the work to find one.
	cycleLengthMax = 4
	searchMax      = 1 << 14
	// orderAge is how long an order or a rejected deadlock counts after it was last seen.
	orderAge = 24 * api.Hour

	// waitMin is the shortest wait that is reported.
	waitMin = 60 * api.Second
	// examinedMax is how many of the longest waits a scan examines. It exceeds listMax, because
	// the longest ones tend to be standbys.
	examinedMax = 1000
	// timeoutAge is how long a session is reported after its last recall timeout.
	timeoutAge = api.Hour
	// listMax limits the length of each list.
	listMax = 100
)
