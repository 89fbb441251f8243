package feed

import "time"

const (
	// Size is how many changes are kept, unless their texts are too long: the last seconds of a
	// busy cluster, or days of a quiet one. Without their strings they take 10 MB, or 5.6 MB
	// if they are all about keys of Redis clients.
	Size = 1 << 16
	// textMax is for their names, owners and labels, so that messages of Redis clients, of up to 32
	// KiB, do not fill the memory: with more, the oldest go earlier. 65,536 changes with usual
	// names stay far below.
	textMax = 16 << 20
	// chunkSize is how many changes are forgotten together.
	chunkSize = 256
	// readAtOnce is how many changes a watch reads at a time, unless an entry has more.
	readAtOnce = 1024
	// heartbeat is how often a watch yields, also if nothing happens.
	heartbeat = 10 * time.Second
)
