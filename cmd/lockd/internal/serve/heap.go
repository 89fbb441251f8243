package serve

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// By default, Go lets the heap double between collections. A large heap is mostly sessions, locks
// and histories, which stay, so that would spend much memory to save a rare collection. A small one
// would be collected constantly under load.
const (
	// heapGrowth is how many bytes the heap may grow by, within the percentages below.
	heapGrowth   = 32 << 20
	gcPercentMin = 50
	gcPercentMax = 200
)

// gcPercent returns the GOGC for a heap with this many live bytes.
func gcPercent(live uint64) int {
	return int(min(max(100*heapGrowth/max(live, 1), gcPercentMin), gcPercentMax))
}

// limitHeapGrowth applies gcPercent now and after each collection, unless the operator has set
// GOGC.
func limitHeapGrowth() {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64()))
	// The next collection frees this object. Unlike a timer, that does not wake an idle node.
	runtime.AddCleanup(new(*byte), func(struct{}) { limitHeapGrowth() }, struct{}{})
}
