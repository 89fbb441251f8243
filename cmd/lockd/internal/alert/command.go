// Package alert implements "lockd alert", which runs a command when jobs need attention.
//
// Cron starts it on every host, because no leader could report that there is none. A lock lets one
// host check at a time, and the lock's value records which problems were last sent. report.go finds
// the problems, record.go remembers them, check.go decides whether they are news, and send.go runs
// the user's command.
package alert

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const alertHelp = `This command is experimental: it can change in a minor release.

Check the jobs once, and run COMMAND with a message on its standard input if
there is news: other jobs need attention than last time, all have recovered, or
a problem has lasted for --repeat. Start it from cron, on every host. A job has
recovered once it has been well for five minutes, and is "unstable" until then.

The hosts take turns under the lock NAME, whose value records the last message.
Give every alert a NAME of its own. If COMMAND fails, or takes more than 20 s,
the next check sends the message again. A crash can cause a duplicate.

Finding no job is a problem too. The first check always sends a message, and so
does the first after the cluster has lost all its data. A problem that ends
between two checks is not reported. See
` + docs.At + `docs/guide/cron.md

Exit codes:
  0    there was no news, or it was sent
  1    COMMAND failed, so the message will be sent again
  64   invalid command line, or NAME has another program's value
  69   the service is unavailable, so nothing was checked
  75   NAME stayed taken for 50 s, so nothing was checked
  77   the cluster's policy denies the request`

type alertFlags struct {
	cli.Service
	name     string
	args     []string // COMMAND and its arguments
	prefix   string
	failures int
	repeat   time.Duration
	asJSON   bool
}

// Command returns "lockd alert".
func Command() *cobra.Command {
	f := alertFlags{repeat: 24 * time.Hour}
	f.NoExpiryWarning = true // cron would mail the warning every minute, and the jobs' runs print it too
	command := &cobra.Command{
		Use:   "alert [flags] NAME -- COMMAND [ARG...]",
		Short: "Send a message when a job fails, is late or recovers" + cli.Experimental,
		Long:  alertHelp,
		Example: `  lockd alert alerts/ops -- mail -s 'lockd jobs' ops@example.com
  lockd alert --json alerts/chat -- curl -fsS -o /dev/null --json @- "$WEBHOOK"
  lockd alert --prefix billing/ --failures 3 alerts/billing -- ./page.sh`,
		Args: func(command *cobra.Command, args []string) error { return f.parse(args, command.ArgsLenAtDash()) },
		RunE: func(command *cobra.Command, _ []string) error {
			if err := f.validate(); err != nil {
				return err
			}
			return f.Use(command.Context(), func(ctx context.Context, b backend.Backend) error {
				return f.run(ctx, b, command.ErrOrStderr())
			})
		},
	}
	f.AddFlags(command)
	flags := command.Flags()
	flags.StringVar(&f.prefix, "prefix", "", "only the jobs whose names begin with `PREFIX`")
	flags.IntVar(&f.failures, "failures", 1, "report a job after this many failures in a row, or once it is late")
	flags.Var((*cli.Duration)(&f.repeat), "repeat", "send a reminder after this long; 0 sends none")
	flags.BoolVar(&f.asJSON, "json", false, `give COMMAND a JSON object, which has the message in "text"`)
	flags.Lookup("prefix").Annotations = map[string][]string{cli.TypedOnly: {}} // a variable must not hide jobs
	cli.AllowEmpty(flags, "prefix")
	return command
}

func (f *alertFlags) parse(words []string, dash int) error {
	if dash != 1 || len(words) == dash {
		return cli.Usagef("give one NAME and a command: lockd alert NAME -- COMMAND [ARG...]")
	}
	f.name, f.args = words[0], words[dash:]
	return nil
}

func (f *alertFlags) validate() error {
	switch {
	case !api.ValidName(f.name):
		return cli.Usagef("NAME %s is not valid (%s)", usertext.Quote(f.name), api.LimitName)
	case f.failures < 1:
		return cli.Usagef("--failures %d: must be at least 1", f.failures)
	case f.repeat < 0:
		return cli.Usagef("--repeat %v: must not be negative", f.repeat)
	}
	return nil
}
