package operate

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func newStatus() *cobra.Command {
	var l readFlags
	command := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's leader and nodes",
		Long: `Show the cluster as the leader sees it or, if there is no leader, as the first
responding endpoint sees it. For a fleet, this includes the zones, how many
replicas have no log, and how many voters can fail right now.` + cli.ReadHelp,
		Example: `  lockd status
  lockd status --json | jq -r .leader`,
		RunE: func(command *cobra.Command, _ []string) error {
			return l.status(command.Context(), func(s admin.Status) error {
				if l.asJSON {
					return cli.PrintJSON(command.OutOrStdout(), s)
				}
				return printStatus(command.OutOrStdout(), s)
			})
		},
	}
	l.add(command, "print one JSON object")
	return command
}

func printStatus(out io.Writer, s admin.Status) error {
	w := cli.Table(out)
	fmt.Fprintf(w, "cluster\t%s\nleader\t%s\nterm\t%d\napplied\t%d (on %s)\nfeature level\t%d\n\n",
		cli.Printable(cmp.Or(s.ClusterID, "none yet")), cli.Printable(cmp.Or(s.Leader, "none")), s.Term, s.AppliedIndex,
		cli.Printable(s.Node), s.Level)
	if len(s.Nodes) > 0 {
		cli.PrintMembers(w, s)
	}
	if s.Fleet != nil && s.Leader == "" && len(s.Nodes) > 0 {
		fmt.Fprintln(w, "Only a leader knows which members are alive; lockd doctor asks each of them.")
	}
	printWaiting(w, s)
	return w.Flush()
}

// printWaiting prints what keeps the responding node from being ready, if anything.
func printWaiting(out io.Writer, s admin.Status) {
	if s.Waiting != "" {
		fmt.Fprintf(out, "%s: %s\n", cli.Printable(s.Node), cli.PrintableLines(s.Waiting))
	}
	if s.Fleet == nil {
		return
	}
	for _, problem := range s.Fleet.Problems {
		if !strings.Contains(s.Waiting, problem) {
			fmt.Fprintln(out, cli.PrintableLines(problem))
		}
	}
}
