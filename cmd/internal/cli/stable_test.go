package cli

import (
	"fmt"
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestStableExitCodes(t *testing.T) {
	golden.Names(t, "exit-codes", func(w io.Writer) {
		for meaning, code := range map[string]int{
			"failure": ExitFailure, "usage": ExitUsage, "problems found": ExitProblemsFound, "not held": ExitNotHeld,
			"unavailable": ExitUnavailable, "software": ExitSoftware, "lost": ExitLost, "not acquired": ExitNotAcquired,
			"deadlock": ExitDeadlock, "forbidden": exitForbidden, "timed out": ExitTimedOut,
			"cannot execute": ExitNoExecute, "no such command": ExitNoCommand, "plus a signal": exitSignal,
		} {
			fmt.Fprintf(w, "%3d %s\n", code, meaning)
		}
	})
}

func TestStableJSON(t *testing.T) {
	golden.Names(t, "json-version", func(w io.Writer) { golden.Fields(w, "version", build{}) })
}
