package operate

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// upgradeTimeout outlasts both an election and the wait for an unresponsive node.
const upgradeTimeout = 15 * time.Second

func newUpgrade() *cobra.Command {
	command := &cobra.Command{
		Use:   "upgrade",
		Short: "Check and finalize a rolling upgrade",
		Long: `To upgrade a cluster, restart its nodes on the new version, one at a time, each
after "lockd members ok-to-stop" has allowed it. You can roll any node back until
you run "lockd upgrade finalize", which enables the new features. After that,
nodes of the older version are rejected.`,
		Example: `  lockd upgrade status
  lockd upgrade finalize`,
		RunE: func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	command.AddCommand(
		upgradeCommand(&cobra.Command{Use: "status", Short: "Show the feature level that each node supports"}, true),
		upgradeCommand(&cobra.Command{
			Use: "finalize", Short: "Enable the new features; this cannot be undone",
			Long: `Raise the cluster's feature level. If any node does not run the new version,
finalize names it, changes nothing, and exits with 1.`,
		}, false),
	)
	return command
}

func upgradeCommand(command *cobra.Command, readOnly bool) *cobra.Command {
	var f operatorFlags
	asJSON, dryRun := false, readOnly
	f.add(command, upgradeTimeout)
	command.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	if !readOnly {
		command.Flags().BoolVar(&dryRun, "dry-run", false, "only print the upgrade's status")
	}
	command.RunE = func(command *cobra.Command, _ []string) error {
		return f.operate(command.Context(), func(ctx context.Context, cluster *operator.Client) error {
			u, err := cluster.Finalize(ctx, dryRun)
			if err != nil {
				return err
			}
			if asJSON {
				return cli.PrintJSON(command.OutOrStdout(), u)
			}
			return printUpgrade(command.OutOrStdout(), u)
		})
	}
	return command
}

// printUpgrade prints an upgrade's status and the next step.
func printUpgrade(out io.Writer, u admin.Upgrade) error {
	w := cli.Table(out)
	fmt.Fprintln(w, "NODE\tKNOWS LEVEL")
	for _, n := range u.Nodes {
		knows := fmt.Sprint(n.Latest)
		if n.Latest == 0 {
			knows = "no response"
		}
		fmt.Fprintf(w, "%s\t%s\n", cli.Printable(n.ID), knows)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	next := "all features of this version are enabled"
	switch {
	case u.Level < u.Latest && len(u.Missing()) > 0:
		next = fmt.Sprintf("level %d is available once all nodes run the new version", u.Latest)
	case u.Level < u.Latest:
		next = fmt.Sprintf("all nodes support level %d: run lockd upgrade finalize", u.Latest)
	}
	_, err := fmt.Fprintf(out, "The cluster is at feature level %d; %s.\n", u.Level, next)
	return err
}
