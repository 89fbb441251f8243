package feed

import "time"

const (
	// Size is how many changes are retained, subject to textMax: the last few seconds of a busy
	// cluster, or days of a quiet one. With typical names they take 3 MB.
	Size = 1 << 16
	// textMax bounds the total size of the changes' strings, so that Redis messages of up to 32
	// KiB each cannot exhaust memory. 65,536 changes with typical names stay far below it.
	textMax = 16 << 20
	// chunkSize is how many changes are discarded together.
	chunkSize = 256
	// readBatch is how many changes a watch examines at a time, unless one entry has more.
	readBatch = 1024
	// heartbeat is how often a watch yields even if nothing happens.
	heartbeat = 10 * time.Second
	// heartbeatGrain is what the times of heartbeats are rounded down to. Waking an idle process
	// costs more than a message, so they come in groups, but not all at once.
	heartbeatGrain = 2 * time.Second
	// advancesPerTurnover is how often a sleeping watch yields a newer index while the feed
	// replaces all of its changes. A busy feed does that within a heartbeat. A reader whose node
	// fails has the rest of a turnover to resume on another.
	advancesPerTurnover = 8
	// pausePerWatch limits a crowd of watches to about 10,000 batches a second, which take a tenth
	// of a core. The most watches that a node admits pause for 0.2 s.
	pausePerWatch = 100 * time.Microsecond
	// crowdMin is the number of watches that must be awake before any pauses.
	crowdMin = 16
)
