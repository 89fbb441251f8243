package operate

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// holdFlags are the flags of hold and free.
type holdFlags struct {
	cli.Service
	by     cli.Requester
	asJSON bool
}

func (f *holdFlags) add(command *cobra.Command) {
	f.AddFlags(command)
	f.AddConnectTimeout(command)
	f.by.AddFlags(command)
	command.Flags().BoolVar(&f.asJSON, "json", false, "print one JSON object, as from lockd show")
}

// withCluster waits for the cluster, and calls do with a client and a timeout that outlasts an
// election. For any other backend it returns the error of refuse.
func (f *holdFlags) withCluster(
	ctx context.Context, name string, wait time.Duration, refuse func(context.Context, backend.Backend) error,
	do func(context.Context, *operator.Client) error,
) error {
	if err := cmp.Or(f.by.Check(), f.CheckConnectTimeout()); err != nil {
		return err
	}
	if !f.IsCluster() {
		return f.Use(ctx, refuse)
	}
	cluster, err := f.Operator()
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := f.Contact(ctx, func(ctx context.Context) error { return probeLeader(ctx, cluster, name) }); err != nil {
		return cli.WithExitCode(err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait+revokeTimeout, errors.New("the cluster did not respond in time"))
	defer cancel()
	return cli.WithExitCode(do(ctx, cluster))
}

// probeLeader is the probe for Service.Contact. The client needs a node's status anyway, so it
// reads the lock only if that shows no leader.
func probeLeader(ctx context.Context, cluster *operator.Client, name string) error {
	status, err := cluster.Status(ctx)
	if status.Leader != "" || errors.As(err, new(*remote.UnreachedError)) {
		return err
	}
	if _, err := cluster.Lock(ctx, name); !errors.Is(err, lockapi.ErrOverloaded) {
		return err
	}
	return nil // free works beyond the quotas
}

// needsCluster returns the error for a backend without manual holds, with what it offers instead.
func (f *holdFlags) needsCluster(_ context.Context, b backend.Backend) error {
	instead := "lockd run NAME -- sleep 2h holds a lock while it runs"
	if b.Capabilities().MinHold {
		instead += ", and lockd run --min-hold 2h NAME -- true holds it for exactly two hours"
		if backend.Forgets(b) != "" {
			instead += " if the URL has ephemeral=true"
		}
	}
	return cli.Usagef("%s: manual holds need a cluster (--endpoints). Instead, %s", f, instead)
}
