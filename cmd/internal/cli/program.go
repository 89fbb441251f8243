package cli

import (
	"context"
	"io"
	"syscall"
	_ "time/tzdata" // a node must know every zone, even in a container without a zone database

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
)

// Program completes a program's root command, which must have its subcommands: it adds --version,
// and checks of every command's flags and arguments.
func Program(root *cobra.Command) *cobra.Command {
	root.Version = thisBuild().String()
	root.SilenceErrors = true // Execute prints them
	root.SilenceUsage = true
	root.SetFlagErrorFunc(FlagError)
	Walk(root, CheckArguments)
	Walk(root, refuseEmptyFlags)
	Walk(root, func(command *cobra.Command) {
		ReadAsTyped(command.Flags())
		ReadAsTyped(command.PersistentFlags())
	})
	return root
}

// Execute runs a program and returns its exit code. See End for raise.
func Execute(root *cobra.Command, args []string, stdout, stderr io.Writer, raise func(syscall.Signal, bool)) int {
	// A blocked stderr must not keep a node from stopping, or run from terminating its command.
	queued := logqueue.NewWriter(stderr)
	defer queued.Flush()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(queued)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	command, err := root.ExecuteContextC(ctx)
	return End(command.CommandPath(), WithSource(command.Flags(), err), queued, raise)
}

// Walk calls visit for a command and all its subcommands.
func Walk(command *cobra.Command, visit func(*cobra.Command)) {
	visit(command)
	for _, sub := range command.Commands() {
		Walk(sub, visit)
	}
}
