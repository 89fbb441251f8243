package operate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

func newAsk() *cobra.Command {
	var f operatorFlags
	var asJSON bool
	command := &cobra.Command{
		Use:   "ask NAME",
		Short: "Ask a lock's holders to release it" + cli.Experimental,
		Long: `This command is experimental: it can change in a minor release.

Ask the holders of NAME to release it when convenient. Unlike a waiter, ask does
not join the queue, and unlike "lockd revoke --force", it leaves the decision
to the holder. It does not wait for the release.

Only a holder that listens can be asked: "lockd run --on-wanted SIGNAL", a Go
program that calls Grant.Wanted, or an HTTP acquire with "notify". It is
notified once per hold, and can ignore that.

Exits with 0 if every holder has been asked, with 1 if one does not listen or
there are too many to check (over 1,000), and with 66 if the lock is not held.
With a policy, ask needs the right to acquire NAME. It is recorded in the audit
log.`,
		Example: `  lockd run --on-wanted TERM reindex -- ./reindex   # a holder that listens
  lockd ask reindex                                 # in another terminal
  lockd ask reindex --json | jq -r '.not_listening[].label'`,
		ValidArgsFunction: f.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			return f.operate(command.Context(), func(ctx context.Context, cluster *operator.Client) error {
				asked, err := cluster.Ask(ctx, args[0])
				if err == nil {
					err = reportAsked(command.OutOrStdout(), &asked, asJSON)
				}
				if err != nil || asked.HolderCount > 0 {
					return err
				}
				return notHeld(asked.Name)
			})
		},
	}
	f.add(command, revokeTimeout)
	command.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return command
}

// reportAsked prints who was asked. It returns an error if a holder does not listen.
func reportAsked(out io.Writer, asked *jsondoc.Asked, asJSON bool) (err error) {
	if asJSON {
		err = cli.PrintJSON(out, asked)
	} else {
		_, err = io.WriteString(out, describeAsked(asked, time.Now()))
	}
	if err == nil && len(asked.NotListening) > 0 {
		return cli.Error(cli.ExitFailure, fmt.Errorf(
			"%q has a holder that does not listen: wait for it, or use lockd revoke --force", asked.Name))
	}
	if unlisted := int(asked.HolderCount) - len(asked.Asked); err == nil && unlisted > 0 {
		return cli.Error(cli.ExitFailure, fmt.Errorf(
			"%q has %d more holders than can be listed, which might not listen", asked.Name, unlisted))
	}
	return err
}

// describeAsked returns one line per holder.
func describeAsked(asked *jsondoc.Asked, now time.Time) string {
	var text strings.Builder
	holders := slices.Concat(asked.Asked, asked.NotListening)
	for i := range holders {
		h, what := holders[i].View(), "asked"
		if h.Recalled {
			what = "already asked"
		} else if !h.Listens {
			what = "does not listen"
		}
		fmt.Fprintf(&text, "%s: %s\n", what, cli.Holding(&h, now))
	}
	if more := int(asked.HolderCount) - len(holders); more > 0 {
		fmt.Fprintf(&text, "and %d more, which were asked if they listen\n", more)
	}
	return text.String()
}
