// Package local provides host-local locks without a server: the processes share a directory. Import
// it to open local:///DIRECTORY.
//
//	client, err := lockapi.Open(ctx, "local:///run/locks", lockapi.Options{})
//
// /run is visible to all processes and is not cleaned up. Only root can create the directory there;
// docs/guide/backends.md explains how to share it with other users. To try the package without
// root, use /dev/shm/locks, but not in production: systemd deletes a user's files there at logout.
// The package targets Linux. It compiles for macOS, but is untested there.
//
// It runs the same state machine as a cluster, with FIFO queues, fencing tokens, shared locks,
// semaphores and atomic multi-lock acquires. A lock lasts as long as the process that holds it,
// regardless of the TTL. If the process dies, the lock is free within tens of milliseconds, or at
// worst about two seconds. If it is paused (SIGSTOP), it keeps its locks, as with flock(2); set a
// MaxHold to bound that. Sessions have a TTL of 24 hours and are renewed every 8, so a process may
// lose its locks if it is paused, or the host is suspended, for more than 15 hours. A lock that is
// granted to a paused waiter passes on after the TTL, and the waiter queues again when it resumes.
//
// # Safety
//
// Invariant: all processes apply one log, none that still uses it counts as dead, and the tokens
// after a reset exceed those before it. A session that a process has opened for another one lasts
// for its TTL instead: see leased.go.
//
// Assumptions:
//
//   - All processes share one kernel's mappings and locks. Enforced by unsuitable for the
//     filesystem. The mount is left to the user: "Choose a directory" in docs/guide/backends.md.
//   - All builds apply an entry alike at the directory's level. A process acts on its own outcome
//     before any hash is compared, so nothing here could prevent two holders. Enforced before a
//     release, by TestPreviousRelease in package fsm.
//   - An append takes effect in one store, under a lock that only a dead process loses. Enforced by
//     tail.go, order.go and slots.go.
//   - All processes read one clock, whatever their time namespaces. Enforced by machineTime.
//     Restored processes are left to the user: "Do not checkpoint" in docs/reference/backends.md.
//   - Another boot ID means a reboot. Enforced by thisBoot, which ignores a container's own ID.
//   - A reset knows the highest token, even after a power failure. Enforced by floorAt and
//     keepReserving.
//   - If the control file is lost too, the wall clock has passed that token. Left to the user:
//     "unless the clock has gone back" in docs/reference/backends.md.
//   - No holder's files are deleted. Left to the user: "Do not delete the directory while it is in
//     use" in docs/guide/backends.md. watchDirectory limits an overlap to a second.
//
// # Failures
//
//   - The directory is deleted: its users lose their locks and must reopen it. If only a file in it
//     is deleted, the next process waits until all others have left, or for ten seconds, and resets
//     it with a warning.
//   - The disk is full: work continues until the log is full (about 70,000 commands). Calls then
//     fail, including releases, and a Client retries until there is space.
//   - Another program modifies or truncates a log: processes that need to read it fail, and the
//     rest continue. The control file must never be truncated.
//   - The host reboots: the next process resets the directory, with a warning. All locks are free,
//     and values and job history are lost. So a store is refused unless its caller, or
//     ?ephemeral=true in the URL, accepts that. A job with a limit on attempts refuses a slot that
//     began before the boot.
//   - The directory has a feature level that this build lacks: Open fails. Upgrade the program.
//   - The directory has an earlier format version: Open fails, and changes nothing. Use a new
//     directory, and copy the values as "Stored data" in CHANGELOG.md describes.
//
// # Upgrades
//
// A new directory has the previous release's feature level, so that programs of that release can
// share it. Newer features are rejected, and fixes of the state machine are off. To
// enable them, add ?level=N to the URL of every program. Such a program raises the level if no
// other process has the directory open, and otherwise gets a warning. The directory keeps its whole
// state, and builds that lack the level can no longer open it. Only a reset lowers the level.
package local
