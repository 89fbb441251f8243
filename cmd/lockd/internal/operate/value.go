package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/web/jsondoc"
)

func newValue() *cobra.Command {
	var l readFlags
	var text, file string
	command := &cobra.Command{
		Use:   "value NAME",
		Short: "Print or store the value that goes with a lock",
		Long: `value prints the value of the lock NAME: what its holder has left there for others, such as
the last checkpoint of a job, or the address of a leader. It outlives the holder, so that the
next one finds it, also after a crash. Without a value, nothing is printed.

With --set or --from, value stores one, in place of the last. Only who holds the lock
exclusively can do that: the COMMAND of lockd run NAME -- COMMAND, and what it starts. They
know it by LOCKD_WITHIN in the environment. (Whoever has that can store the value, but not
release the lock: it does not contain the secret of the holder.) They need the same
--endpoints or --backend as lockd run: set LOCKD_ENDPOINTS for all.

A value has at most 4096 bytes of any kind. Whoever may read the lock can read it, so it is
no place for secrets. An empty one removes it. It is printed as it was stored, without a new
line after it; only at a terminal one is added, and control characters are replaced.

It exits with 66 if the lock is not held by the command around this one, or no longer: then
nothing was changed.` + readHelp + readLocalHelp,
		Example: `  lockd run import -- ./import.sh               # which contains
      page=$(lockd value import)                #   where the last one has stopped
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
				return cli.Usagef("give either --set or --from, not both")
			case (set || from) && l.asJSON:
				return cli.Usagef("--json is for reading")
			case from:
				var err error
				if text, err = readValue(command.InOrStdin(), file); err != nil {
					return cli.WithExitCode(err)
				}
			}
			return l.Read(command.Context(), func(ctx context.Context, b backend.Backend) error {
				client, err := lockapi.New(b, lockapi.Options{Label: session.LabelFor("lockd value")})
				if err != nil {
					return err
				}
				defer client.Close(ctx)
				if set || from {
					return storeValue(ctx, client, args[0], text)
				}
				return printValue(ctx, client, args[0], l.asJSON, command.OutOrStdout())
			})
		},
	}
	l.add(command, "one JSON object, with the token of who has stored the value, and its age")
	flags := command.Flags()
	flags.StringVar(&text, "set", "", "store `VALUE`")
	flags.StringVar(&file, "from", "", "store the content of `FILE`; - is the standard input")
	for _, name := range []string{"set", "from"} {
		flags.Lookup(name).Annotations = map[string][]string{cli.TypedOnly: {}}
	}
	return command
}

// readValue reads a value, or a little more than one can have.
func readValue(stdin io.Reader, file string) (string, error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		stdin = f
	}
	text, err := io.ReadAll(io.LimitReader(stdin, fsm.StoredSizeMax+1))
	return string(text), err
}

func printValue(ctx context.Context, client *lockapi.Client, name string, asJSON bool, out io.Writer) error {
	v, err := client.Load(ctx, name)
	switch {
	case err != nil:
		return err
	case asJSON:
		return printJSON(out, jsondoc.NewStored(fsm.Stored{Value: v.Value, Token: fsm.Token(v.Token), Age: fsm.Duration(v.Age)}))
	case cli.IsTerminal(out) && v.Value != "":
		_, err = fmt.Fprintln(out, cli.PrintableLines(v.Value))
	default:
		_, err = io.WriteString(out, v.Value)
	}
	return err
}

// storeValue stores a value within the lockd run around this command.
func storeValue(ctx context.Context, client *lockapi.Client, name, value string) error {
	err := client.Store(cli.Within(ctx), name, value)
	switch {
	case errors.Is(err, lockapi.ErrNotHeld):
		return cli.Error(cli.ExitNotHeld, fmt.Errorf("%q is not held by a lockd run around this command, or no longer, so nothing was stored: "+
			"use lockd run %s -- COMMAND, with the same --endpoints or --backend", name, cli.Printable(name)))
	case errors.Is(err, lockapi.ErrUnknown):
		return fmt.Errorf("%w. It may be stored: look with lockd value %s", err, name)
	}
	return err
}
