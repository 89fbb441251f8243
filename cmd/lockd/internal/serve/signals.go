package serve

import (
	"os"
	"os/signal"
	"syscall"
)

// surviveClosedPipes makes a write to a closed standard output or error fail, where Go would end
// the process. If the log shippers of all hosts have exited, the next election would otherwise end
// every node. It does not use signal.Ignore, which child processes would inherit.
func surviveClosedPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// ignoreHangupWithoutTerminal makes this process and its children ignore SIGHUP, unless it has a
// controlling terminal that could hang up. To a daemon, SIGHUP means "reload" or "reopen your
// logs", and logrotate sends it in the same minute on every host. A node does both by itself.
func ignoreHangupWithoutTerminal() {
	// O_NONBLOCK, because opening a serial line can wait for its carrier.
	terminal, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		signal.Ignore(syscall.SIGHUP)
		return
	}
	_ = terminal.Close()
}
