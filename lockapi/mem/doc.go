// Package mem is an in-process backend.Backend for application tests, for experiments, and for
// programs that may later grow to several processes.
//
// It runs the same state machine as a cluster (package fsm), with a mutex to order commands. It
// gives the same guarantees, except that its state is lost when the process exits.
//
//	client, err := lockapi.Open(ctx, "mem://test", lockapi.Options{})
//
// All clients in a process that open the same name share a state machine. It is kept until the
// process exits. Use few names, or use New, whose state machine is garbage collected. In a
// testing/synctest bubble, use New: bubbles must not share a state machine.
//
// A new state machine's tokens are higher than all that the process has issued, and follow the wall
// clock, as a cluster's do. They therefore also rise from one run of a program to the next.
//
// Sessions and waits expire by the runtime's monotonic clock, so a test in a bubble can wait out a
// TTL without delay. To lose a lock or partition a client in a test, use package locktest.
package mem
