package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

func newValue() *cobra.Command {
	var l readFlags
	var text, file string
	var ephemeral bool
	command := &cobra.Command{
		Use:   "value NAME",
		Short: "Print or store a lock's value",
		Long: `Print the value stored with the lock NAME, such as a job's last checkpoint or a
leader's address. The value outlives the holder that stored it.

--set or --from replaces the value. Only the exclusive holder can do that: the
command of "lockd run NAME -- COMMAND" and its children, which inherit
LOCKD_WITHIN. That variable allows storing, but not releasing the lock. They
must use the same service as lockd run, whose connection flags it inherits.

A value is at most 4096 arbitrary bytes, and an empty one deletes it. Any client
that may read the lock can read it, so do not store secrets. It is printed
verbatim; on a terminal, a newline is added and control characters are replaced.

A fleet without --data-dir, and local://, lose their values in a restart. They
refuse one unless --ephemeral says that it may be lost.

Exits with 66, changing nothing, if no enclosing lockd run holds the lock.` + cli.ReadHelp + cli.ReadLocalHelp,
		Example: `  lockd run import -- ./import.sh               # which contains
      page=$(lockd value import)                #   where the last run stopped
      lockd value import --set "$page"          #   after each page
  lockd run --wait 0 leader -- sh -c 'lockd value leader --set "$(hostname):8080"; exec ./serve'
  curl "http://$(lockd value leader)/"
  lockd value import --from state.json
  lockd value import --json | jq -r .token`,
		ValidArgsFunction: l.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			set, from := command.Flags().Changed("set"), command.Flags().Changed("from")
			switch {
			case set && from:
				return cli.Usagef("use either --set or --from, not both")
			case (set || from) && l.asJSON:
				return cli.Usagef("--json cannot be used with --set or --from")
			case ephemeral && !set && !from:
				return cli.Usagef("--ephemeral requires --set or --from")
			case from:
				var err error
				if text, err = readValue(command.InOrStdin(), file); err != nil {
					return cli.WithExitCode(err)
				}
			}
			return l.Read(command.Context(), func(ctx context.Context, b backend.Backend) error {
				client, err := lockapi.New(b, lockapi.Options{Label: session.LabelFor("lockd value"), Logger: cli.NoLog()})
				if err != nil {
					return err
				}
				defer client.Close(ctx)
				if set || from {
					return storeValue(ctx, client, args[0], text, ephemeral)
				}
				return printValue(ctx, client, args[0], l.asJSON, command.OutOrStdout())
			})
		},
	}
	l.add(command, "print a JSON object, with the writer's token and the value's age")
	flags := command.Flags()
	flags.StringVar(&text, "set", "", "store `VALUE`")
	flags.StringVar(&file, "from", "", "store the content of `FILE`; - is the standard input")
	flags.BoolVar(&ephemeral, "ephemeral", false, "store the value even where a restart would lose it")
	for _, name := range []string{"set", "from", "ephemeral"} {
		flags.Lookup(name).Annotations = map[string][]string{cli.TypedOnly: {}}
	}
	cli.AllowEmpty(flags, "set") // it deletes the value
	return command
}

// readValue reads at most one byte more than a value can have.
func readValue(stdin io.Reader, file string) (string, error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		stdin = f
	}
	text, err := io.ReadAll(io.LimitReader(stdin, api.StoredSizeMax+1))
	return string(text), err
}

func printValue(ctx context.Context, client *lockapi.Client, name string, asJSON bool, out io.Writer) error {
	v, err := client.Load(ctx, name)
	switch {
	case err != nil:
		return err
	case asJSON:
		return cli.PrintJSON(out,
			jsondoc.NewStored(api.Stored{Value: v.Value, Token: api.Token(v.Token), Age: api.Duration(v.Age)}))
	case cli.IsTerminal(out) && v.Value != "":
		_, err = fmt.Fprintln(out, cli.PrintableLines(v.Value))
	default:
		_, err = io.WriteString(out, v.Value)
	}
	return err
}

// storeValue stores a value under the enclosing lockd run.
func storeValue(ctx context.Context, client *lockapi.Client, name, value string, ephemeral bool) error {
	store := client.StoreWithin
	if ephemeral {
		store = client.StoreEphemeralWithin
	}
	err := store(ctx, name, value)
	switch {
	case errors.Is(err, lockapi.ErrNotHeld):
		return cli.Error(cli.ExitNotHeld,
			fmt.Errorf("%q is not currently held by an enclosing lockd run, so nothing was stored: "+
				"use %s -- COMMAND, with the same --endpoints or --backend", name, usertext.Command("lockd run", name)))
	case errors.Is(err, lockapi.ErrUnknown):
		return fmt.Errorf("%w. The value might have been stored: check with %s", err,
			usertext.Command("lockd value", name))
	}
	return err
}
