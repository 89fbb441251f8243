package script

import "time"

const (
	// textMax is the size of a script: those of job queues have up to 40 KiB.
	textMax = 64 << 10
	// keptSizeMax is the size of the scripts that are kept for EVALSHA, each with keptOverhead more than its text.
	keptSizeMax  = 16 << 20
	keptOverhead = 4 << 10

	// timeMax is how much CPU time a script may take. That of a lock takes about 10 us; Redis considers 5 s slow, but others wait there meanwhile.
	timeMax = 250 * time.Millisecond
	// shareMax is how much CPU time a script may take while others wait for the same worker. One that needs more continues alone.
	shareMax = 50 * time.Millisecond
	// briefMax is how long a script that asks may take, without the time that the node needs to answer, before it
	// runs again in the second lane.
	briefMax = 100 * time.Millisecond
	// shareWait is how long others wait for a script that is slow because the machine is busy.
	shareWait = 500 * time.Millisecond
	// wallFactor: on a busy machine a script may take so many times as long as it may use a CPU.
	wallFactor = 8
	// memoryMax is how much memory a worker may have, with the 34 MB that it has at the start, and what earlier scripts have left to be collected.
	memoryMax = 128 << 20
	// shortMax is more than the script of a lock takes, even if the worker collects garbage meanwhile.
	shortMax = 2 * time.Millisecond
	// longMax is how much time per minute the longer scripts of one identity may take in a worker that it
	// shares, and, counted separately, while others wait for their keys. sharedMax is the same for all its
	// scripts in such a worker.
	longMax   = 2 * time.Second
	sharedMax = 20 * time.Second
	// endCost is how much of longMax the end of a shared worker counts for: the other scripts start over, and a new
	// worker takes 50 ms of CPU time.
	endCost = 500 * time.Millisecond
	// aloneMax is how much time per minute the scripts of one identity that run alone may take before the next
	// ones begin in the second lane.
	aloneMax = 6 * time.Second
	// hangMax: a worker that neither responds nor takes CPU time for so long is stopped, or its machine is overloaded. Another one may do better.
	hangMax = 5 * time.Second
	// startMax is how long a worker may take to start: mostly 50 ms.
	startMax = 10 * time.Second
	// startsMax is how often a worker is started that was killed before it was ready.
	startsMax = 5
	// restartPause is how long scripts fail after no worker could be started.
	restartPause = time.Second

	// checkInterval is how often a node checks whether a worker makes progress, and slowInterval how often it measures one that does not: a loop can fill 1 MiB in
	// less than 1 ms.
	checkInterval = 10 * time.Millisecond
	slowInterval  = 2 * time.Millisecond

	// workersMax is how many identities have a worker of their own. Each has about 34 MB.
	workersMax = 8
	// idleMax: a worker without scripts for so long ends. So a client that runs one each minute does not wait for a start.
	idleMax = 2 * time.Minute

	// slowTime is how long a client runs its scripts alone after one has exceeded a limit.
	slowTime = 10 * time.Minute
	// warnInterval is the minimum time between two warnings about the scripts of one identity,
	// so that a client cannot flood the log.
	warnInterval = time.Minute
	// slowShare: such clients together use one part in slowShare of a CPU.
	slowShare = 4
	// endsMax: a script whose worker was killed so many times while it ran alone, though it did not exceed a limit, is considered the reason.
	endsMax = 4

	// sentKeysMax and sentSizeMax are how many keys are sent with a script. It asks for others when it uses them.
	sentKeysMax = 64
	sentSizeMax = 256 << 10
	// learnedMax is how often a script runs again because it needs one more key. After that it runs alone,
	// and the node answers its questions.
	learnedMax = 16
	// questionsMax is how often a script may ask for a key, or a list of keys. A transaction can use 1,024
	// keys and 16 lists.
	questionsMax = 1 << 11
	// askingMax is how long a script may take that asks, without the time that the node needs to answer.
	askingMax = 5 * time.Second
	// sentTextsMax is how many texts a node remembers to have sent to a worker.
	sentTextsMax = 1 << 12
)
