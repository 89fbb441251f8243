//go:build linux || darwin

package local

import "time"

const (
	// tokensPerSecond scales wall-clock time to the first token, so that tokens increase even if
	// the directory was deleted or was in memory. It allows one token per nanosecond, more than a
	// host can use.
	tokensPerSecond = 1 << 30
	// tokensUnsaved exceeds the tokens that can be issued before the kernel writes the control file
	// back to disk.
	tokensUnsaved = 60 * tokensPerSecond
)

// tokenAt returns a token higher than those of all directories created before now.
func tokenAt(now time.Time) uint64 {
	since := max(0, now.Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)))
	seconds, rest := uint64(since/time.Second), uint64(since%time.Second)
	return seconds*tokensPerSecond + rest
}

// tokenAfter returns the token after which a reset starts. last is the highest token in the control
// file. It matters only if the clock has gone back: otherwise tokens would run ahead of the clock,
// and a recreated directory would start with lower ones.
func tokenAfter(last uint64, now time.Time) uint64 {
	byClock := tokenAt(now)
	//fault:tokens-lead-the-clock false
	if byClock > last {
		return byClock
	}
	return last + tokensUnsaved
}
