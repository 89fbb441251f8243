package kit

import (
	"os"
	"os/signal"
	"syscall"
)

// RestoreSignals gives the processes that are started from now on the default action for SIGHUP,
// SIGINT and SIGQUIT. Under nohup or in a background job, they would inherit that those are
// ignored. lockd keeps ignoring such a signal, and a shell cannot trap it.
//
// The test binary itself still takes no notice of them.
func RestoreSignals() {
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s) // exec resets a signal that is caught
		}
	}
}
