// Package logqueue makes logging non-blocking.
//
// A log can stall: the pipe is no longer read, Ctrl-S has stopped the terminal, or the network that
// carries it has just failed. A goroutine that logs then blocks, perhaps forever. If it renews a
// session, the locks are lost while their holders keep working. If it leads a cluster, the other
// nodes follow a leader that does nothing.
//
// So every logger that lockd receives is wrapped by New, once, on entry:
//
//	Info, Warn, ... → a queue of at most linesMax → one goroutine → the original handler
//
// Records keep their order, time and source location. When the queue is full, further records are
// dropped and counted, and the log reports how many at the gap. The goroutine runs only while there
// are records to write, so there is nothing to close.
//
// Writer does the same for lines of plain text.
package logqueue
