package cli

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi"
)

func TestEnd(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
		says string
	}{
		{nil, 0, "^$"},
		{Error(3, nil), 3, "^$"},
		{SignalError(syscall.SIGINT, true), 130, "^raise 2 true$"},
		{SignalError(syscall.SIGTERM, false), 143, "^raise 15 false$"},
		{lockapi.ErrInvalid, ExitUsage, "See 'lockd ls --help'"},
		{lockapi.ErrUnsupported, ExitUsage, "--help"},
		{lockapi.ErrUnavailable, ExitUnavailable, "^lockd: "},
		{context.DeadlineExceeded, ExitUnavailable, "^lockd: timed out\n$"},
		{fmt.Errorf("a: a: %w", context.Canceled), ExitFailure, "^lockd: a: interrupted\n$"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			said := logqueue.NewWriter(&out)
			code := End("lockd ls", WithExitCode(c.err), said, func(sig syscall.Signal, fromTerminal bool) {
				fmt.Fprintf(said, "raise %d %t", sig, fromTerminal)
			})
			said.Flush()
			if code != c.code || !regexp.MustCompile(c.says).MatchString(out.String()) {
				t.Errorf("%v: %d %q, want %d %q", c.err, code, &out, c.code, c.says)
			}
		})
	}
}
