package child

import (
	"os"
	"syscall"
	"time"
)

// A Grant allows the command to run. Its methods are called by one goroutine.
type Grant interface {
	// ValidUntil returns the end of the local lease: no other client can hold the lock before then.
	// Renewals extend it.
	ValidUntil() time.Time
	// Done is closed when the grant is lost, and Err is then not nil.
	Done() <-chan struct{}
	Err() error
}

// A Command describes what to run and how to terminate it.
type Command struct {
	Path string   // the executable
	Args []string // the first is the program's name
	Env  []string
	// Mark is a string in Env that no other program's environment contains, or "". If this process
	// is killed, the killer uses it to find the command's processes.
	Mark  string
	Files [3]*os.File // its standard input, output and error

	// Grace is how long processes have to exit while the lease is being renewed: after Limit, or
	// after the command has left them behind.
	Grace time.Duration
	// LeaseGrace is how long before the end of the lease the command gets SIGTERM.
	LeaseGrace time.Duration
	// Retained, unless nil, reports whether the lock stays held after a loss, for the rest of its
	// lease. The command then gets SIGTERM, and at most RetainedGrace to exit.
	Retained      func(loss error) bool
	RetainedGrace time.Duration
	// Limit, if not 0, is how long the command may run before it gets SIGTERM.
	Limit time.Duration
	// OKCodes are the exit codes besides 0 that mean success.
	OKCodes []int
	// Enclosed says that this process's exit ends all of the command's processes, as in a container
	// or a systemd service. IsJob says that the command is meant to finish, unlike a server.
	// LeaveBackground says that its background processes are no part of its work. See
	// Command.leftovers for what they decide.
	Enclosed, IsJob, LeaveBackground bool
	// Signals are forwarded to the command; those of a terminal to its group. See Notify.
	Signals <-chan os.Signal
	// OnWanted is sent to the command, but not its group, once Wanted, which can be nil, is closed.
	OnWanted syscall.Signal
	Wanted   <-chan struct{}
	// Warn, unless nil, receives warnings for the user. It must not block, because the same
	// goroutine terminates the command.
	Warn func(text string)
}

// A Result describes how the command ended.
type Result struct {
	// Code is the command's exit code, or 128+n if signal n killed it, or ended the wait for its
	// background processes.
	Code int
	// Signaled reports that a signal killed it.
	Signaled bool
	// Stopped reports that it was asked to stop: by a signal for the runner, at the terminal, or
	// through Command.OnWanted.
	Stopped bool
	// TimedOut reports that it was terminated because of Command.Limit.
	TimedOut bool
	// Forced reports that its work was cut short, whatever Code says: it got SIGTERM because the
	// lease was expiring, one of its processes was killed at the end of Command.Grace, or the grant
	// was lost while its background processes ran.
	Forced bool
	// CutShort reports that the command had succeeded, but its background processes were ended
	// because of Command.Enclosed. Code is then that of SIGTERM.
	CutShort bool
	// Lost reports that the lease expired, or was about to, before the command ended.
	Lost bool
	// NotStarted reports that the grant was lost before the command could start.
	NotStarted bool
	// StillRunning reports that the grant was lost and that this user lacks permission to kill one
	// of the command's processes.
	StillRunning bool
	// Signal is SIGINT, SIGQUIT or SIGTERM if the command received it and died of it.
	// The runner should then die of it too (ExitBySignal), because an enclosing script uses
	// that to decide whether to continue.
	Signal syscall.Signal
	// FromTerminal reports that the terminal sent Signal while the command was in the foreground,
	// so the runner's group did not receive it.
	FromTerminal bool
}
