// Package mem is the lock machine in this process: a backend.Backend for tests of
// applications, for experiments, and for a program that may have more processes later.
//
// It is the same machine as the replicated one (package fsm), with commands ordered by a
// mutex, and gives the same guarantees, except that its state ends with the process.
//
//	client, err := lockapi.Open(ctx, "mem://test", lockapi.Options{})
//
// All who open the same name in the process share a machine. It is kept until the process
// ends, so that its tokens never repeat. So use few names, or New, whose machine is garbage
// collected. In a testing/synctest bubble use New: a machine must not be shared between
// bubbles.
//
// Time is the runtime's monotonic clock. A timer applies an empty entry when something is
// due, so sessions and waits end without other commands. While no Backend of a machine is
// open, nothing runs, but its time continues.
package mem
