package run

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// flockFlags says what to write instead of the flags of flock(1).
var flockFlags = []struct{ names, hint string }{
	{"n nb nonblock nonblocking", "to fail instead of waiting, use --wait 0"},
	{"w timeout", "to limit the wait, use --wait with a unit, such as --wait 30s"},
	{"c command", "to run a shell command line, use lockd run NAME -- sh -c '...'"},
	{"s", "for a shared lock, use --shared"},
	{"x e exclusive", "locks are exclusive by default"},
	{"E conflict-exit-code", "to choose the exit code for a held lock, use --busy-exit"},
}

// flagError is like cli.FlagError, with a hint for people who come from flock.
func flagError(command *cobra.Command, err error) error {
	if unknown, is := errors.AsType[*pflag.NotExistError](err); is {
		for _, flag := range flockFlags {
			if slices.Contains(strings.Fields(flag.names), unknown.GetSpecifiedName()) {
				return cli.Usagef("%w; %s (the command's own flags go after --)", err, flag.hint)
			}
		}
	}
	return cli.FlagError(command, err)
}
