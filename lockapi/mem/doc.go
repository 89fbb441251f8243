// Package mem is an in-process backend.Backend for application tests, for experiments, and for
// programs that may later grow to several processes.
//
// It runs the same state machine as a cluster (package fsm), with a mutex to order commands. It
// gives the same guarantees, except that its state is lost when the process exits.
//
//	client, err := lockapi.Open(ctx, "mem://test", lockapi.Options{})
//
// All clients in a process that open the same name share a state machine. It is kept until the
// process exits, so that its tokens never repeat. Use few names, or use New, whose state machine is
// garbage collected. In a testing/synctest bubble, use New: bubbles must not share a state machine.
//
// Time comes from the runtime's monotonic clock. A timer applies an empty entry at each deadline,
// so sessions and waits expire without further commands. While a state machine has no open Backend,
// nothing runs, but its time still advances.
package mem
