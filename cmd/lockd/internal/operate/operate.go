// Package operate implements the operator's commands: inspecting locks and nodes, changing the
// cluster, and issuing credentials.
package operate

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func Commands() []*cobra.Command {
	return []*cobra.Command{
		newList(), newShow(), newStatus(), newMembers(), // read-only
		newValue(),
		newHold(), newFree(), newAsk(), newRevoke(), newSessions(), newSnapshot(), newUpgrade(), newFleet(),
		newCert(), newAuthToken(),
	}
}

// readFlags are the flags of read-only commands.
type readFlags struct {
	cli.Service
	asJSON bool
}

// add adds the flags; form describes what --json prints.
func (l *readFlags) add(command *cobra.Command, form string) {
	l.AddFlags(command)
	command.Flags().BoolVar(&l.asJSON, "json", false, form)
}

// status calls show with the status from the first node that responds.
func (l *readFlags) status(ctx context.Context, show func(admin.Status) error) error {
	return l.Read(ctx, func(ctx context.Context, b backend.Backend) error {
		cluster, ok := b.(interface {
			Status(context.Context) (admin.Status, error)
		})
		if !ok {
			return cli.Usagef("%s has no nodes: this command needs a cluster (lockd://HOST:PORT,...). To list "+
				"its locks, use lockd ls", l)
		}
		s, err := cluster.Status(ctx)
		if err != nil {
			return err
		}
		return show(s)
	})
}

// operatorFlags are the flags of commands that change the cluster.
type operatorFlags struct {
	cli.Service
	timeout time.Duration
	flag    *pflag.Flag // of timeout
}

func (f *operatorFlags) add(command *cobra.Command, timeout time.Duration) {
	f.AddFlags(command)
	command.Flags().DurationVar(&f.timeout, "timeout", timeout,
		"give up after this time; a started change might still complete")
	f.flag = command.Flags().Lookup("timeout")
}

// operate calls do with a client of the cluster. The error has an exit code.
func (f *operatorFlags) operate(ctx context.Context, do func(context.Context, *operator.Client) error) error {
	cluster, err := f.Operator()
	if err != nil {
		return err
	}
	defer cluster.Close()
	if !f.flag.Changed { // the defaults allow for the cluster, not for DNS
		cluster.AwaitLookup(ctx, cluster.Endpoints()...)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("timed out after %v (--timeout)", f.timeout))
	defer cancel()
	return cli.WithExitCode(do(ctx, cluster))
}
