// Package logqueue lets code log that must not wait for the log.
//
// A log can stand still: nobody reads the pipe any more, Ctrl-S has stopped the terminal, or the
// lines go over the network that has just failed. Whoever logs then waits, perhaps for ever. If
// that is the goroutine that renews a session, its locks are lost while their holders work on. If
// it is the one that leads a cluster, the others follow a leader that does nothing.
//
// So each logger that lockd is given goes through New once, where it enters:
//
//	Info, Warn, ... → a queue of at most linesMax → one goroutine → the handler that was given
//
// The lines keep their order, and the time and place of their call. If the queue is full, further
// lines are dropped and counted, and where they are missing, the log says how many. The goroutine
// runs only while there are lines to write, so nothing has to be closed.
//
// Writer is the same for lines of plain text.
package logqueue
