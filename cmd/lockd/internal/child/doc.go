// Package child runs a command while a grant is valid, and terminates it before the lock can have
// another holder, as far as the operating system allows.
//
// # Lease expiry
//
// By the runner's own clock:
//
//	     LeaseGrace
//	... ──┬────────┬─────────────┬──
//	  SIGTERM   SIGKILL       the service may expire the session
//	            ValidUntil    (the grant keeps a margin)
//
// A renewal postpones both signals. Once SIGTERM is sent, the command is terminated even if a
// renewal then succeeds. If a check finds the lease already expired, for example after system
// sleep, SIGKILL is sent immediately. So it is after a loss, unless the lock is retained
// (Command.Retained): that only brings the lease's end forward.
//
// # The killer
//
// A runner that is killed or stopped cannot terminate the command. It therefore starts a killer: a
// second process of the same program, in its own session. The runner sends the killer the lease's
// deadline through a pipe. The killer ends the command's processes at that deadline, or when the
// pipe closes. It recognizes orphans by a mark in their environment (Command.Mark). If the killer
// dies too, the parent-death signal still kills the command itself, on systems that have one.
//
// # Process groups
//
// The command always leads its own process group, which is not a job of the shell. If it shared the
// runner's group, fg would resume both together, and a command whose lock was lost while it was
// stopped would run alongside the next holder. Instead, only the runner resumes the command, after
// checking the grant.
//
// Which group is in the foreground of the controlling terminal (/dev/tty) depends on the shell's
// job:
//
//   - If the runner is alone in its group, the command's group is in the foreground from the start,
//     and receives input, Ctrl-C and Ctrl-Z.
//   - If other processes share the runner's group (a pager in a pipeline, a script's shell), that
//     group stays in the foreground. Otherwise the kernel would stop the pager when it reads a key,
//     and Ctrl-C would not end the script. The runner forwards terminal signals. If the command
//     uses the terminal anyway, to prompt for a password, the kernel stops it with SIGTTIN or
//     SIGTTOU. The runner then moves it to the foreground, and reclaims the terminal when its own
//     group needs it.
//   - If the runner's group is in the background, it stops like any background job that uses the
//     terminal.
//
// # Job control
//
// Before the runner stops on SIGTSTP, SIGTTIN or SIGTTOU, it stops the command's processes: first
// with SIGTSTP, so that an editor can restore the terminal, then with SIGSTOP. If one cannot be
// stopped, the runner does not stop either. A stopped runner does not renew, so it checks the grant
// when it resumes.
//
// # Signals
//
// The runner forwards SIGWINCH, SIGCONT and every signal whose default action is to terminate,
// except SIGPIPE, SIGURG, SIGPROF and SIGCHLD, which it causes itself, and 32 to 34, which belong
// to the C library. A terminating signal, like the SIGTERM of Command.Limit, goes to the command
// alone, which knows how to stop its children. Only SIGINT, SIGQUIT and a hangup go to its group,
// as from a terminal. So does the SIGTERM of an expiring lease.
//
// # Shutdown
//
// A stop is not a lost lease: the lease is being renewed, so there is no hurry. Many programs
// abandon their cleanup on a second signal, so the runner adds none to a process that has had one.
// Command.OnWanted does not count as one, because the command can choose to continue. The command
// has no deadline, unless it has a limit.
//
// If a signal has stopped it or made it fail, Run waits for its remaining processes, such as the
// tool that a shell script was running. Each gets SIGTERM when it becomes an orphan, unless it has
// been asked to exit, and all get SIGKILL after Command.Grace or on a further interrupt. The same
// applies if the command had the terminal and failed: the runner cannot know what was typed.
//
// # Background processes
//
// If the command exits by itself, Run waits for the processes that it has left behind, as flock(1)
// keeps its lock for them. A signal, the limit or an expiring lease ends them as it would end the
// steps of a script that waits for them. Run neither waits for nor ends daemons, which have left
// the command's session, and the processes that read their input from one. Only Linux shows the
// difference, so elsewhere it waits for none. Command.leftovers has the exceptions.
//
// # The command's processes
//
// On Linux, these are all its descendants, including those in their own process groups or sessions,
// as under timeout(1) or su -c. The runner is a subreaper, so it finds orphans too. Only a daemon
// does not count: it has left both its session and its parent before the runner's first signal. On
// other systems, they are the members of the command's process group.
//
// # Limits
//
// The runner cannot kill another user's processes, such as sudo's, and warns up front. Fencing
// tokens cover that case, and forced releases.
package child
