package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/operator"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// pollTimeout is how long a member has to show that it is running.
const pollTimeout = 3 * time.Second

func newFleet() *cobra.Command {
	command := &cobra.Command{
		Use:   "fleet",
		Short: "Recover a fleet from quorum loss",
		Long: `A fleet is a cluster whose replicas manage their own membership: nodes that run
"lockd serve --voters", or programs that call fleet.Open. It needs an operator
only after quorum loss. To inspect one, use lockd status, top or doctor.`,
		Example: `  lockd fleet recover --help`,
		RunE:    func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	command.AddCommand(newFleetRecover())
	return command
}

func newFleetRecover() *cobra.Command {
	var service cli.Service
	var dryRun bool
	command := &cobra.Command{
		Use:   "recover",
		Short: "Replace a fleet's cluster after quorum loss",
		Long: `A fleet that has lost most of its voters at once grants nothing, because its
replicas cannot tell dead voters from unreachable ones. This command tells them
that the voters are dead. Run it against any surviving replica. It needs the
admin right, which the fleet's key has.

First make sure that the missing voters are gone for good. If they are only
partitioned, they keep granting the same locks as the new cluster. If they can
restart with their disks, do that instead: nothing is lost then.

The survivors form a new cluster once discovery (--join, or Peers) lists only
replicas that respond. It keeps the stored values, the jobs and the holds without
a session from the longest surviving log, which can lack the latest writes.
Sessions lose their locks. Nothing is granted until the leases known to the
survivors have expired, and then only higher tokens. They can have missed one,
so first let your clients' longest TTL pass.

The command returns once the recovery has begun; lockd status shows the rest. It
changes nothing and exits with 1 if a replica has had a leader in the last few
seconds, or if a quorum of the voters responds.

"lockd serve --recover-after" and Config.RecoverAfter do this automatically. They
assert that a replica which discovery no longer lists is dead. The price: if
discovery fails for half that time, the leader stops serving, and no TTL can
exceed that half.`,
		Example: `  export LOCKD_FLEET_KEY=... LOCKD_ENDPOINTS=10.0.0.7:7600
  lockd fleet recover --dry-run   # which voters are missing?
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
	command.Flags().BoolVar(&dryRun, "dry-run", false, "only check for quorum loss, and list the missing voters")
	return command
}

func recoverFleet(ctx context.Context, nodes *operator.Client, out io.Writer, dryRun bool) error {
	endpoint, status, err := firstStatus(ctx, nodes)
	if err != nil {
		return err
	}
	missing, err := missingVoters(status, pollMembers(ctx, nodes, status.Nodes))
	if err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("refused: %w", err))
	}
	for _, n := range missing {
		fmt.Fprintf(out, "voter %s at %s does not respond\n", cli.Printable(n.ID), cli.Printable(n.Address))
	}
	if dryRun {
		return nil
	}
	lost, err := nodes.DeclareLost(ctx, endpoint, status.ClusterID)
	switch {
	case errors.Is(err, lockapi.ErrForbidden):
		return err
	case err != nil:
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w (check lockd status before retrying)", endpoint, err))
	}
	_, err = fmt.Fprintf(out, "declared cluster %s lost; the survivors now form a new one: see lockd status\n",
		cli.Printable(lost))
	return err
}

// firstStatus returns the first endpoint that responds, and its own view.
func firstStatus(ctx context.Context, nodes *operator.Client) (string, admin.Status, error) {
	var failed []remote.EndpointError
	for _, endpoint := range nodes.Endpoints() {
		status, err := statusAt(ctx, nodes, endpoint)
		if err == nil {
			return endpoint, status, nil
		}
		failed = append(failed, remote.EndpointError{Endpoint: endpoint, Err: err})
	}
	return "", admin.Status{}, operator.AllFailed(failed)
}

func statusAt(ctx context.Context, nodes *operator.Client, address string) (admin.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	return nodes.StatusAt(ctx, address)
}

// pollMembers returns the status at each member's address, or the zero value without a response.
func pollMembers(ctx context.Context, nodes *operator.Client, members []admin.NodeStatus) []admin.Status {
	all := make([]admin.Status, len(members))
	var polls sync.WaitGroup
	for i, n := range members {
		polls.Go(func() { all[i], _ = statusAt(ctx, nodes, n.Address) })
	}
	polls.Wait()
	return all
}

// missingVoters returns the voters that have not responded, or the reason not to recover. A node
// checks only that it has no leader itself, which is also true on the small side of a partition.
func missingVoters(asked admin.Status, polled []admin.Status) (missing []admin.NodeStatus, err error) {
	if asked.Fleet == nil {
		return nil, errors.New("this cluster's membership is manual: see lockd snapshot restore --help")
	}
	for _, s := range append(slices.Clone(polled), asked) {
		if s.Leader != "" {
			return nil, fmt.Errorf("the fleet has a quorum: %s names %s as the leader", s.Node, s.Leader)
		}
	}
	running := 0
	for i, n := range asked.Nodes {
		// A replica that has restarted on an empty disk has the ID, but not the vote.
		switch s := polled[i]; {
		case !n.Voter:
		case s.Node == n.ID && s.ClusterID == asked.ClusterID && s.Fleet != nil && !s.Fleet.Spare:
			running++
		default:
			missing = append(missing, n)
		}
	}
	if running > len(missing) {
		return nil, fmt.Errorf("%d of %d voters are running, which is a quorum: check the network between them",
			running, running+len(missing))
	}
	return missing, nil
}
