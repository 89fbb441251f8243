// Package benchcmd has "lockd bench", which measures lock cycles (an acquire and the release after it) as
// clients see them. A client is a goroutine that does one cycle after the other;
// clients share streams. A stream is a lockapi.Client with its own session and backend.
//
// # What is counted
//
// A cycle counts if its acquire and its release both ended within Duration,
// which begins after Warmup. It lasts from the call of Acquire to the return of
// Release, with only the checks below in between. Measuring adds about 0.15
// microseconds to a cycle (BenchmarkOverhead). Sessions are opened before. The
// quantile p of n sorted values has the index p*n, rounded down: p99 of a hundred
// values is the greatest.
//
// # What is checked
//
// The measurement is worthless if the locks do not work. So the tokens of a name must
// increase, and of two grants of one name in this process, at most one may be valid at
// any time. A violation ends the run. (If an operator releases a lock by force, that
// looks like a violation.)
//
// # More than one process
//
// One process may be too slow to measure a fast cluster. work runs a part of a bench in
// another process. runInWorkers starts such parts at the same time and merges their
// measurements, exactly: they send counts, not quantiles.
package benchcmd
