// Package rawtcp reads and writes TCP connections without notifying Go's scheduler.
//
// Package net treats each read and write as a system call that might block. That wakes the
// runtime's monitor thread, which then polls, and hands the caller's work to another thread if the
// call takes over 20 µs, as a write does that wakes its receiver. A process that is idle between
// messages pays for this with every message. But these sockets never block, so none of it is
// needed.
package rawtcp
