package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
)

// revokeTimeout is longer than an election.
const revokeTimeout = 10 * time.Second

func ownHoldHint(name string) string {
	return "To end your own manual hold, use " + usertext.Command("lockd free", name)
}

const revokeHelp = `Revoke a lock from its holder. The next waiter gets it immediately.

A holder with a session is notified: its grant's context is canceled, and
"lockd run" kills its command. An etcd client's next lease renewal fails. Redis
and sessionless HTTP clients find out only when they extend or release the lock,
and Terraform and the user of a manual hold are never notified. The holder can
write until it knows, so this is safe only if the resource checks fencing tokens.

A holder that acquired several names in one request loses all of them. To end
your own manual hold, use "lockd free".
To let the holder finish its current step, try "lockd ask" first.

Exits with 1 if the lock is not held. The revocation is recorded in the audit log.`

func newRevoke() *cobra.Command {
	var f operatorFlags
	var force, asJSON bool
	var session, token uint64
	command := &cobra.Command{
		Use:   "revoke --force NAME",
		Short: "Revoke a lock from its holder",
		Long:  revokeHelp,
		Example: `  lockd show backup                     # who holds it, and since when
  lockd revoke --force backup
  lockd revoke --force backup --session 12686403372843
  lockd revoke --force backup --token 811929815861657`,
		ValidArgsFunction: f.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			name := args[0]
			switch {
			case !force:
				return cli.Usagef("the holder might still be working: confirm with --force. %s", ownHoldHint(name))
			case session == 0 && command.Flags().Changed("session"):
				return cli.Usagef("--session 0: not a session ID; omit --session to revoke %q regardless of its holder", name)
			}
			if token == 0 && command.Flags().Changed("token") {
				return cli.Usagef("--token 0: not a valid token (see lockd show)")
			}
			return f.operate(command.Context(), func(ctx context.Context, cluster *operator.Client) error {
				ended, err := cluster.ForceRelease(ctx, name, api.SessionID(session), api.Token(token))
				if err == nil && asJSON {
					err = cli.PrintJSON(command.OutOrStdout(), ended)
				}
				switch {
				case errors.Is(err, lockapi.ErrForbidden):
					return fmt.Errorf("%w. %s", cli.WithExitCode(err), ownHoldHint(name))
				case err != nil:
					return err
				case ended.Grants == 0 && token != 0:
					return cli.Error(cli.ExitFailure, fmt.Errorf(
						"%q has no such hold with token %d (see lockd show), so nothing was changed",
						name, token))
				case ended.Grants == 0 && session != 0:
					return cli.Error(cli.ExitFailure, fmt.Errorf("%q has no such hold (see lockd show), so nothing was changed", name))
				case ended.Grants == 0:
					return cli.Error(cli.ExitFailure, fmt.Errorf("%q is not held, so nothing was changed", name))
				case !asJSON:
					fmt.Fprintf(command.OutOrStdout(), "revoked %s: tokens up to %s are dead\n",
						cli.Printable(name), ended.Token)
				}
				return nil
			})
		},
	}
	f.add(command, revokeTimeout)
	flags := command.Flags()
	flags.BoolVar(&force, "force", false, "confirm that the holder is to lose the lock")
	flags.Uint64Var(&session, "session", 0, "only if the session with this `ID` holds it (see lockd show)")
	flags.Uint64Var(&token, "token", 0, "only the hold with this `token` (see lockd show), never a later one")
	// lockd run sets LOCKD_TOKEN to the token of its own lock.
	flags.Lookup("token").Annotations = map[string][]string{cli.TypedOnly: {}}
	flags.BoolVar(&asJSON, "json", false, "print one JSON object")
	return command
}
