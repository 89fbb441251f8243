// Package local provides host-local locks without a server: the processes share a directory. Import
// it to open local:///DIRECTORY.
//
//	client, err := lockapi.Open(ctx, "local:///run/locks", lockapi.Options{})
//
// /run is visible to all processes and is not cleaned up. Only root can create the directory there;
// docs/guide/backends.md explains how to share it with other users. The package targets Linux. It
// compiles for macOS, but is untested there.
//
// It runs the same state machine as a cluster, with FIFO queues, fencing tokens, shared locks,
// semaphores and atomic multi-lock acquires. A lock lasts as long as the process that holds it,
// regardless of the TTL. If the process dies, the lock is free within tens of milliseconds. If it
// is paused (SIGSTOP), it keeps its locks, as with flock(2); set a MaxHold to bound that. Sessions
// have a TTL of 24 hours and are renewed every 8, so a process may lose its locks if it is paused,
// or the host is suspended, for more than 15 hours.
//
// All processes must reach the directory by the same path on the same mount: for kernel locks, an
// overlayfs and its upper directory are distinct. Containers can share the directory if they have
// the same boot ID (/proc/sys/kernel/random/boot_id) and time namespace.
//
// # Failures
//
//   - The directory is deleted: its users notice within a second, lose their locks and must reopen
//     it. If only files in it are deleted, the next process waits until all others have left, or
//     for ten seconds, and starts over.
//   - The disk is full: work continues until the log is full (about 70,000 commands). Calls then
//     fail, including releases, and a Client retries until there is space.
//   - Another program modifies or truncates a log: processes that need to read it fail, and the
//     rest continue. The control file must never be truncated.
//   - The host reboots: all locks are free. Tokens keep increasing, even in a new directory, unless
//     the clock has gone back.
//   - The directory is from a newer version, or has another format version: Open fails. Upgrade, or
//     delete the directory once no process uses it.
//   - The directory is from an older version: it keeps its feature level until it is deleted or the
//     host reboots, so that older programs can still use it. Newer features are rejected.
package local
