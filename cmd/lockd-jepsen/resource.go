package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen/workload"
)

func newResource() *cobra.Command {
	return &cobra.Command{
		Use:   "resource ADDRESS",
		Short: "Serve a resource that several tests share, with --workload engine",
		Long: `  lockd-jepsen resource /tmp/resource &
  lockd-jepsen test --workload engine --resource /tmp/resource --prefix try/ --first-client 1 --ttl 2s &
  lockd-jepsen test --workload engine --resource /tmp/resource --prefix try/ --first-client 101 --ttl 2s &
  kill -STOP %2; sleep 5; kill -CONT %2

resource serves a resource that several "lockd-jepsen test --workload engine
--resource ADDRESS" processes share, so that you can pause or kill one while it
holds the lock. They need the same --prefix and distinct --first-client numbers.

The resource checks fencing tokens; its twin does not. When interrupted, the
command prints how many updates each has lost, and exits with 1 if the fenced
one has lost any.`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(command *cobra.Command, args []string) error {
			return exitCode(shareResource(command.Context(), args[0], command.OutOrStdout()))
		},
	}
}

// shareResource serves a resource until it is interrupted.
func shareResource(ctx context.Context, address string, stdout io.Writer) error {
	l, err := workload.Listen(address)
	if err != nil {
		return cli.Usagef("resource: %w", err)
	}
	defer l.Close()
	ctx, _ = cli.Interruptible(ctx)
	resource := new(workload.Resource)
	failure := make(chan error, 1)
	go func() { failure <- resource.Serve(l) }()
	select {
	case err := <-failure:
		return err
	case <-ctx.Done():
	}
	tally, err := resource.Tally()
	if err != nil {
		return err
	}
	fmt.Fprintln(stdout, tally)
	if tally.Lost() > 0 {
		return errViolated
	}
	return nil
}
