// Package pause stops a process and waits until it has stopped. It is empty on systems without
// SIGSTOP.
//
// Sending SIGSTOP is not enough: kill(2) returns before the signal takes effect. On a busy host,
// the process's threads can still respond to a request that the test sends afterwards.
package pause
