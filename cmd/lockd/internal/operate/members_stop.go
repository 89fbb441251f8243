package operate

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// verdictPause is the delay before ok-to-stop --wait asks again.
const verdictPause = time.Second

func newOKToStop() *cobra.Command {
	var l readFlags
	var patience time.Duration
	command := &cobra.Command{
		Use:   "ok-to-stop NODE",
		Short: "Check that the cluster would keep granting without a node",
		Long: `Check that the cluster would keep granting locks if the member NODE vanished now,
and otherwise say why not. Run it before you stop or restart a node.

The answer is yes if a quorum of the other voters pass a test. Each of them must
commit and apply a new command, have room on its disk, not be stopping, and not
have stalled within 30 s. They must all be able to open new connections to each
other, and send large messages.
With one or two voters, the answer for a voter is always no.

The answer is not a reservation. Two callers can both get a yes for different
nodes, so stop one node at a time, and ask again before the next. Clients that
can reach only NODE still lose their connection.

The exit code is 0 for yes, 65 for no, 64 if NODE is not a member, and 69 if no
member responds.`,
		Example: `  lockd members ok-to-stop n2
  lockd members ok-to-stop n2 --wait 5m && systemctl restart lockd`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(command *cobra.Command, args []string) error {
			if patience < 0 {
				return cli.Usagef("--wait must not be negative")
			}
			cluster, err := l.Operator()
			if err != nil {
				return err
			}
			defer cluster.Close()
			ask := func(ctx context.Context) (admin.StopVerdict, error) { return cluster.OKToStop(ctx, args[0]) }
			verdict, err := awaitYes(command.Context(), ask, patience, command.ErrOrStderr())
			if err != nil {
				return err
			}
			return printVerdict(command.OutOrStdout(), verdict, l.asJSON)
		},
	}
	l.add(command, "print a JSON object")
	command.Flags().DurationVar(&patience, "wait", 0, "keep asking for this long, until the answer is yes")
	return command
}

// awaitYes asks until the verdict is yes or patience has passed, and returns the last result. It
// prints each new reason to wait. The error has an exit code.
func awaitYes(
	ctx context.Context, ask func(context.Context) (admin.StopVerdict, error), patience time.Duration,
	progress io.Writer,
) (admin.StopVerdict, error) {
	shown := ""
	for end := time.Now().Add(patience); ; {
		verdict, err := ask(ctx)
		err = cli.WithExitCode(err)
		if verdict.OK || err != nil && cli.ExitCode(err) != cli.ExitUnavailable || !time.Now().Before(end) {
			return verdict, err
		}
		why := strings.Join(verdict.Reasons, "; ")
		if err != nil {
			why = err.Error()
		}
		if why != shown {
			fmt.Fprintln(progress, "waiting:", cli.PrintableLines(why))
			shown = why
		}
		if !wait.For(ctx, nil, min(verdictPause, time.Until(end))) {
			return verdict, cli.WithExitCode(context.Cause(ctx))
		}
	}
}

func printVerdict(out io.Writer, verdict admin.StopVerdict, asJSON bool) (err error) {
	switch {
	case asJSON:
		err = cli.PrintJSON(out, verdict)
	case verdict.OK:
		_, err = fmt.Fprintln(out, "ok to stop", cli.Printable(verdict.Node))
	default:
		text := "not ok to stop " + cli.Printable(verdict.Node) + ": the cluster might stop granting locks"
		for _, reason := range verdict.Reasons {
			text += "\n  " + cli.Printable(reason)
		}
		_, err = fmt.Fprintln(out, text)
	}
	if err == nil && !verdict.OK {
		return cli.Error(cli.ExitProblemsFound, nil)
	}
	return cli.WithExitCode(err)
}
