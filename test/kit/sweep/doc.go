// Package sweep removes what a program leaves on a Linux host, however that program ends: its
// descendants, its mounts and its temporary files. It needs no privileges.
//
// The program calls Start, which starts a second process that calls Watch. The watcher creates a
// directory, which becomes the program's TMPDIR, and waits for a pipe to close. That happens when
// the program is done or dead. It also removes POSIX semaphores and shared memory whose names begin
// with that directory's name and a dot.
//
// The watcher recognizes descendants by a random RLIMIT_LOCKS, a limit that Linux does not enforce.
// Unlike a process group or an environment variable, a daemon does not shed it.
package sweep
