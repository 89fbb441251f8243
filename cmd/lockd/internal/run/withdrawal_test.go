package run

import (
	"io"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
)

// A run that has queued in vain reports the holder even if the service is far away or slow.
func TestSlowWithdrawal(t *testing.T) {
	const s, wait, never = time.Second, time.Minute, time.Hour
	for name, c := range map[string]struct {
		response, signal, took time.Duration // after the wait
		code                   int
	}{
		"slow":        {2 * s, never, 2 * s, cli.ExitNotAcquired},
		"no response": {never, never, 5 * s, cli.ExitUnavailable},
		"signal":      {never, s, s, 143},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFakeService(t, fault{before: func(command api.Command) error {
					delay := map[api.Op]time.Duration{api.OpAcquire: s, api.OpAbandon: c.response}[command.Op]
					select {
					case <-time.After(delay):
					case <-t.Context().Done():
					}
					return nil
				}})
				f := runFlags{wait: optionalDuration{wait, true}, request: lockRequest{names: []string{"held"}}}
				f.addFlags(&cobra.Command{})
				signals := make(chan os.Signal, 1)
				defer time.AfterFunc(wait+c.signal, func() { signals <- syscall.SIGTERM }).Stop()
				start := time.Now()
				_, err := f.acquire(t.Context(), b, newClient(t, b), signals, io.Discard)
				wantExit(t, cli.WithExitCode(err), "", c.code, "")
				if took := time.Since(start).Round(s) - wait; took != c.took {
					t.Errorf("took %v after the wait, want %v", took, c.took)
				}
			})
		})
	}
}
