package main

import (
	"crypto/rand"
	mathrand "math/rand/v2"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// newRoot returns the program's command, with its subcommands.
func newRoot() *cobra.Command {
	cobra.EnableCommandSorting = false
	command := &cobra.Command{
		Use:   "lockd-jepsen",
		Short: "Test whether a lock service keeps its guarantees",
		Long: `  lockd-jepsen run
  lockd-jepsen test --endpoints 10.0.0.1:7600

lockd-jepsen tests whether a lock service keeps its guarantees. It records the
history of its clients' calls, and checks that it is linearizable: that one
correct server, handling one call at a time, could have given every response.

Exit codes:
  0     pass
  1     violated
  2     undecided: no violation, but too little evidence for a pass
  64+   no verdict, because of an error or a signal

Flags can also be set in the environment, and connection settings in the client
configuration file, as for lockd.`,
		PersistentPreRunE: func(command *cobra.Command, _ []string) error {
			if err := cli.Configure(command.Flags()); err != nil {
				return err
			}
			cli.WatchCertificate(command)
			return nil
		},
		// Cobra would print the help and exit with 0, which a script takes for a pass.
		RunE: func(command *cobra.Command, _ []string) error {
			return cli.Error(cli.ExitUsage, command.Help())
		},
	}
	command.AddCommand(newRun(), newTest(), newJudge(), newAdapter(), newClient(), newResource())
	command.AddCommand(cli.Version(), cli.Manual(), newSweep())
	return cli.Program(command)
}

// randomSeed returns a seed that is not 0, and fits in a JSON number.
func randomSeed() uint64 { return mathrand.Uint64N(1<<53) + 1 }

const prefixUsage = "prefix of the lock names (default: jepsen/ and a random string)"

func randomPrefix() string { return "jepsen/" + strings.ToLower(rand.Text()[:8]) + "/" }
