package script

import "time"

const (
	// textMax limits the size of a script. Job queue scripts reach 40 KiB.
	textMax = 64 << 10
	// cacheSizeMax limits the EVALSHA cache, in which each script is charged its length plus
	// cacheOverhead.
	cacheSizeMax  = 16 << 20
	cacheOverhead = 4 << 10

	// timeMax limits a script's CPU time. A lock script takes about 10 us. Redis allows 5 s, but
	// blocks all other clients meanwhile.
	timeMax = 250 * time.Millisecond
	// shareMax limits a script's CPU time in a shared worker. A script that needs more reruns solo.
	shareMax = 50 * time.Millisecond
	// yieldMax is how long a script waits behind other identities' scripts in a shared worker.
	// After that it runs solo, where identities take turns.
	yieldMax = 2 * shareMax
	// briefMax is how long a script can run in the brief lane, excluding the node's response time,
	// before it reruns in the long lane.
	briefMax = 100 * time.Millisecond
	// shareWait is how long other scripts wait for one that is slow because the host is busy.
	shareWait = 500 * time.Millisecond
	// holdUpMin is the CPU time that such a script must have used to lose its shared worker. It is
	// above shortMax, so that an ordinary lock script keeps it.
	holdUpMin = shareMax / 10
	// wallFactor is the ratio of the wall-clock limit to the CPU limit, which allows for a busy
	// host.
	wallFactor = 8
	// A script that has had at most 1/starvedDivisor of its CPU limit is exempt from the wall-clock
	// limit: it has been waiting for a CPU, and might well finish within its own.
	starvedDivisor = 2
	// memoryMax limits a worker's memory, including its initial 34 MB and earlier scripts' garbage.
	memoryMax = 128 << 20
	// shortMax is more than a lock script takes, even with a garbage collection.
	shortMax = 2 * time.Millisecond
	// longMax is an identity's budget per minute for scripts longer than shortMax. It applies
	// separately to time in a shared worker and to time blocking a key queue. sharedMax is the
	// budget for all its scripts in a shared worker.
	longMax   = 2 * time.Second
	sharedMax = 20 * time.Second
	// exitCost is charged against longMax when a shared worker exits: the other scripts rerun, and
	// starting a new worker takes 50 ms of CPU time.
	exitCost = 500 * time.Millisecond
	// aloneMax is an identity's budget per minute for solo scripts. Beyond it, they start in the
	// long lane.
	aloneMax = 6 * time.Second
	// hangMax is how long a worker can go without responding or using CPU time. After that it is
	// presumed suspended or starved, and is replaced.
	hangMax = 5 * time.Second
	// startMax bounds a worker's startup, which typically takes 50 ms.
	startMax = 10 * time.Second
	// startsMax limits the attempts to start a worker that is killed before it is ready.
	startsMax = 5
	// restartPause is how long scripts fail after a worker has failed to start.
	restartPause = time.Second

	// checkInterval is how often a node checks a worker's progress. slowInterval is how often it
	// measures a stalled worker: a loop can allocate 1 MiB in under 1 ms.
	checkInterval = 10 * time.Millisecond
	slowInterval  = 2 * time.Millisecond

	// workersMax limits the identities with a dedicated worker. Each worker uses about 34 MB.
	workersMax = 8
	// idleMax is how long an idle worker is kept. A client that runs a script every minute never
	// waits for a startup.
	idleMax = 2 * time.Minute

	// slowTime is how long a client's scripts run solo after one has exceeded a limit.
	slowTime = 10 * time.Minute
	// All slow clients together use at most 1/slowDivisor of a CPU.
	slowDivisor = 4
	// exitsMax is the number of worker deaths after which a solo script is blamed, even though it
	// exceeded no limit.
	exitsMax = 4

	// sentKeysMax and sentSizeMax limit the keys sent with a script. The script requests any others
	// on first use.
	sentKeysMax = 64
	sentSizeMax = 256 << 10
	// learnedMax limits how often a script reruns because it needs one more key. After that it runs
	// solo and requests keys as it goes.
	learnedMax = 16
	// requestsMax limits a script's requests for keys and key listings. A transaction can use 1,024
	// keys and 16 listings.
	requestsMax = 1 << 11
	// interactiveMax limits the run time of a script that makes requests, excluding the node's
	// response time.
	interactiveMax = 5 * time.Second
	// sentTextsMax limits how many scripts a node remembers having sent to a worker.
	sentTextsMax = 1 << 12
)
