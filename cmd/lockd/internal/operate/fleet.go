package operate

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/operator"
)

func newFleet() *cobra.Command {
	command := &cobra.Command{
		Use:   "fleet",
		Short: "Recover a fleet from quorum loss",
		Long: `A fleet is a cluster whose replicas manage their own membership: nodes that run
"lockd serve --voters", or programs that call fleet.Open. It needs an operator
only after quorum loss, or to start without a dead host that discovery lists.
To inspect one, use lockd status, top or doctor.`,
		Example: `  lockd fleet recover --help`,
		RunE:    func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	command.AddCommand(newFleetRecover())
	return command
}

const recoverHelp = `A fleet that has lost most of its voters at once grants nothing, because its
replicas cannot tell dead voters from unreachable ones. This command tells them
that the voters are dead. It needs the admin right, which the fleet's key has.

First make sure that the missing voters are gone for good. If they are only
partitioned, they keep granting the same locks as the new cluster. If they can
restart with their disks, do that instead: nothing is lost then.

Run it against any replica, from inside the fleet's network. It asks every
endpoint, every member, and every address that discovery (--join, or Join)
lists. It changes nothing and exits with 1 if a replica has a leader, if the
running voters can elect one, or if none of the fleet's own addresses responds,
as through a port-forward. A replica also refuses for a few seconds after it has
started or has had a leader, which --dry-run does not show.

The command returns once the recovery has begun; lockd status shows the rest.
The new cluster waits for every listed address to respond (see below). It keeps
the stored values, the jobs and the holds without a session from the best
surviving log, by term and then by index, which can lack the latest writes. If
no log survives, stored values and manual holds vanish, and a job's slot can run
again.

Sessions lose their locks. Nothing is granted until the leases known to the
survivors have expired, and then only higher tokens. They can have missed one,
so first let your clients' longest TTL pass.

If the replicas know of no cluster, and wait for listed addresses that do not
respond, the command tells them that those are dead. Make sure of that first.
They form a cluster without them, which grants nothing for at least 10 seconds,
and replaces any older one that it meets. So after quorum loss, run the command
a second time if discovery keeps listing a dead host. Delete a dead host's data
directory before it starts again.

Replacing every replica twice, on empty directories, also gives a new cluster.
But that keeps nothing, and waits for no lease.`

func newFleetRecover() *cobra.Command {
	var service cli.Service
	var dryRun bool
	command := &cobra.Command{
		Use:   "recover",
		Short: "Replace a fleet's cluster after quorum loss",
		Long:  recoverHelp,
		Example: `  export LOCKD_FLEET_KEY=... LOCKD_ENDPOINTS=10.0.0.7:7600
  lockd fleet recover --dry-run   # what is missing, and which log is kept?
  lockd fleet recover`,
		RunE: func(command *cobra.Command, _ []string) error {
			nodes, err := service.Operator()
			if err != nil {
				return err
			}
			defer nodes.Close()
			return cli.WithExitCode(recoverFleet(command.Context(), nodes, command.OutOrStdout(), dryRun))
		},
	}
	service.AddFlags(command)
	command.Flags().BoolVar(&dryRun, "dry-run", false, "only ask the replicas, and show what is missing")
	return command
}

func recoverFleet(ctx context.Context, nodes *operator.Client, out io.Writer, dryRun bool) error {
	found, err := surveyFleet(ctx, nodes)
	if err != nil {
		return err
	}
	at, err := found.judge(out)
	if err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("refused: %w", err))
	}
	if dryRun {
		return nil
	}
	lost, err := nodes.DeclareLost(ctx, at)
	switch {
	case errors.Is(err, lockapi.ErrForbidden):
		return err
	case err != nil:
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w (check lockd status before retrying)", at.Address, err))
	case lost == "":
		_, err = fmt.Fprintln(out, "declared the silent addresses dead; the replicas now form a cluster without them: "+
			"see lockd status. Delete a dead host's data directory before it starts again")
		return err
	}
	_, err = fmt.Fprintf(out, "declared cluster %s lost; the survivors now form a new one: see lockd status\n",
		cli.Printable(lost))
	return err
}
