// Package loadgen generates lock cycles (an acquire followed by a release) against any lock service
// and measures them as clients see them. A client is a goroutine that runs cycles back to back.
// Clients share streams; a stream is one [Conn]. An adapter for a service is a [Dial] function.
//
// # What is counted
//
// A cycle counts if both its acquire and its release complete within Plan.Duration, which starts
// after Plan.Warmup. Its latency runs from the acquire call to the return of the release.
// Measuring adds about 0.15 microseconds per cycle (BenchmarkOverhead). Sessions are opened
// beforehand. Quantile p of n sorted values is the one at index floor(p*n), so the p99 of 100
// values is their maximum.
//
// # What is checked
//
// A measurement is worthless if the locks do not work. The fencing tokens of a name must increase,
// and at most one grant of a name may be valid in this process at any time. A violation ends the
// run. A forced release by an operator looks like a violation.
//
// # Multiple processes
//
// One process can be too slow to saturate a cluster. [RunInWorkers] starts parts of a plan
// simultaneously in processes that run [Work]. They report counts rather than quantiles, so the
// merged result is exact.
package loadgen
