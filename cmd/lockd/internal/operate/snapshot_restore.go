package operate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const restoreHelp = `Make a new cluster the successor of a lost one. Values, jobs and etcd keys
without a lease are restored. Sessions and their locks are not; the old
cluster's clients open new sessions.

Holds without a session stay held: manual holds, Terraform locks, Redis keys and
HTTP locks. Each blocks only its own name, for the full length that it had in
the backup, and its holder can extend or release it. One that was released after
the backup is held again. If it has no expiry, end it: "lockd revoke --force".

Nothing at all is granted until the old leases must have expired. That is the
longest of: any TTL in the backup, any hold without a session of up to 5 minutes
(but no detached lock), --longest-ttl, and 10 seconds. The backup does not know
about later locks, so set --longest-ttl if those can last longer.

--dry-run shows all of that, and needs no cluster. Run it before you erase
anything. Then bootstrap the new cluster from empty data directories with
"lockd serve --await-backup", or with AwaitBackup in Go. Otherwise it would
grant locks while old clients still hold theirs. A cluster that has ever been
used needs --force, and must have no locks, values, etcd keys or jobs left (see
"lockd jobs --all"). No cluster accepts its own backup. A fleet without data
directories refuses a backup with values or long holds, unless --ephemeral
accepts their loss.

An unused cluster stops granting even if FILE is unreadable, until a restore
succeeds. With --await-backup it takes the backup's feature level, so you can
still roll back an upgrade that was not finalized.

New tokens exceed the backup's. They exceed those issued after it only if the
new cluster's clocks are not behind the lost one's, which lockd cannot check.
Unless you know that both were right, set --min-token to the highest token that
a fenced resource has seen.

A backup of an earlier format is converted, and the file stays unchanged. A
prefix lock without a session cannot be carried, and stops the restore. Make
sure that its holder has finished, and name it with --drop-hold.

Without any backup, pass --no-backup, and restart all clients.`

func newSnapshotRestore() *cobra.Command {
	var f operatorFlags
	var o admin.Restore
	var dropped []string
	var dryRun, asJSON bool
	command := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Restore a lost cluster's backup into a new cluster",
		Long:  restoreHelp,
		Example: `  lockd snapshot restore --dry-run /var/backups/lockd-2026-12-01
  lockd snapshot restore /var/backups/lockd-2026-12-01
  lockd snapshot restore --no-backup --longest-ttl 5m`,
		RunE: func(command *cobra.Command, args []string) error {
			b, err := chosenBackup(o, args, dropped)
			if isUnreadable(err) && !dryRun {
				return sendUnreadable(command, &f, args[0], o, err)
			}
			if err != nil {
				return err
			}
			r := restoreReport{DryRun: dryRun, Origin: b.Origin, plan: planOf(b, o)}
			if !dryRun {
				done, err := sendChosen(command, &f, args, b, o)
				if err != nil {
					return err
				}
				r.Floor, r.GraceMS = done.Floor, max(r.GraceMS, millisUp(done.Quiet)) // a fleet can wait longer
			}
			if asJSON {
				return cli.PrintJSON(command.OutOrStdout(), r)
			}
			return r.print(command.OutOrStdout())
		},
	}
	f.add(command, snapshotTimeout)
	flags := command.Flags()
	addLeaseFlags(flags, &o)
	flags.BoolVar(&o.Force, "force", false, "restore into a cluster that has been used, if it is empty now")
	flags.Lookup("force").Annotations = map[string][]string{cli.TypedOnly: {}}
	flags.BoolVar(&o.Ephemeral, "ephemeral", false,
		"restore values and long holds into a fleet that loses them when all its replicas stop")
	flags.Lookup("ephemeral").Annotations = map[string][]string{cli.TypedOnly: {}} // the variable is for serve
	flags.StringArrayVar(&dropped, "drop-hold", nil,
		"restore without the hold of this `name`, which cannot be carried; repeat it for each")
	flags.Lookup("drop-hold").Annotations = map[string][]string{cli.TypedOnly: {}}
	flags.BoolVar(&o.NoBackup, "no-backup", false, "restore without a FILE, only waiting for the old leases")
	flags.BoolVar(&dryRun, "dry-run", false, "only show what would be kept, and how long nothing would be granted")
	flags.BoolVar(&asJSON, "json", false, "print one JSON object")
	return command
}

// addLeaseFlags adds the options that say what a lost cluster's clients might still rely on.
func addLeaseFlags(flags *pflag.FlagSet, o *admin.Restore) {
	flags.Uint64Var((*uint64)(&o.MinToken), "min-token", 0,
		"make all new tokens higher than this `token`, whatever the clocks say")
	flags.BoolVar(&o.ClientsStopped, "clients-stopped", false,
		"assert that no client of the old cluster is running, and wait only for --longest-ttl")
	flags.DurationVar(&o.LongestTTL, "longest-ttl", 0,
		"longest TTL of any old client, if above 10s; nothing is granted for this long")
}

// chosenBackup validates the options, and reads the backup. Without one, the state is empty.
func chosenBackup(o admin.Restore, args, dropped []string) (b backup.Backup, err error) {
	switch err := backup.CheckOptions(o); {
	case err != nil:
		return b, cli.WithExitCode(err)
	case o.NoBackup && len(args) > 0:
		return b, cli.Usagef("--no-backup cannot be used with a FILE")
	case !o.NoBackup && len(args) == 0:
		return b, cli.Usagef("missing FILE: specify a backup from lockd snapshot save")
	}
	if o.NoBackup {
		b.State = fsm.New()
	} else if b, err = readBackup(args[0]); err != nil {
		return b, err
	}
	for _, name := range dropped {
		if !slices.ContainsFunc(b.Uncarried(), func(h fsm.Carried) bool { return h.Name == name }) {
			return b, cli.Usagef("--drop-hold %q: the backup has no such hold that cannot be carried: "+
				"see lockd snapshot inspect", name)
		}
	}
	if err := b.CheckDropped(dropped); err != nil {
		return b, cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w", args[0], err))
	}
	return b, nil
}

// isUnreadable reports whether err is about the contents of a backup.
func isUnreadable(err error) bool {
	return slices.ContainsFunc([]error{api.ErrCorrupt, api.ErrFormat, api.ErrLevel, fsmbug.Err, backup.ErrUncarried},
		func(kind error) bool { return errors.Is(err, kind) })
}

// sendUnreadable sends a backup that this build cannot restore. Otherwise a new cluster would not
// learn that it replaces another, and would grant the locks that the old clients still hold.
func sendUnreadable(command *cobra.Command, f *operatorFlags, path string, o admin.Restore, why error) error {
	fmt.Fprintf(command.ErrOrStderr(),
		"lockd: %s; sending it anyway, so that a new cluster grants nothing until a restore succeeds\n",
		cli.PrintableLines(why.Error()))
	if _, err := sendFile(command, f, path, o); err != nil {
		return cli.Error(cli.ExitFailure, err)
	}
	fmt.Fprintln(command.ErrOrStderr(), "lockd: the cluster has restored the backup: to see what it has kept, run "+
		"lockd snapshot inspect with the cluster's version")
	return nil
}

// sendChosen restores the result of chosenBackup. It sends an earlier backup as converted, without
// the dropped holds, which a node would refuse.
func sendChosen(
	command *cobra.Command, f *operatorFlags, args []string, b backup.Backup, o admin.Restore,
) (admin.Restored, error) {
	switch {
	case o.NoBackup:
		return sendBackup(command, f, nil, o)
	case b.Conversion == nil:
		return sendFile(command, f, args[0], o)
	}
	var converted bytes.Buffer
	if err := backup.Write(&converted, b.Origin, b.State.View()); err != nil {
		return admin.Restored{}, err
	}
	return sendBackup(command, f, &converted, o)
}

func sendFile(command *cobra.Command, f *operatorFlags, path string, o admin.Restore) (admin.Restored, error) {
	file, err := os.Open(path)
	if err != nil {
		return admin.Restored{}, err
	}
	defer file.Close()
	return sendBackup(command, f, file, o)
}

func sendBackup(
	command *cobra.Command, f *operatorFlags, from io.Reader, o admin.Restore,
) (done admin.Restored, err error) {
	err = f.operate(command.Context(), func(ctx context.Context, cluster *operator.Client) error {
		status, err := cluster.Status(ctx)
		if errors.As(err, new(*remote.UnreachedError)) {
			return fmt.Errorf("restore: %w", err)
		}
		if err == nil && status.Leader == "" { // the request waits for one
			fmt.Fprintf(command.ErrOrStderr(), "lockd: waiting for a leader: %s\n",
				cli.PrintableLines(cmp.Or(status.Waiting, "see lockd status")))
		}
		done, err = cluster.RestoreSnapshot(ctx, from, o)
		return err
	})
	return done, err
}

// A restoreReport describes a restore, or its dry run. Scripts read its JSON.
type restoreReport struct {
	DryRun bool          `json:"dry_run"`
	Origin backup.Origin `json:"backup,omitzero"`
	Floor  api.Token     `json:"floor,string,omitempty"` // all new tokens are higher; 0 in a dry run
	plan
}

func (r *restoreReport) print(out io.Writer) error {
	verb := "restored"
	if r.DryRun {
		verb = "dry run: nothing was changed. This would restore"
	}
	if r.Origin.ClusterID == "" {
		fmt.Fprintf(out, "%s without a backup: restart all clients of the lost cluster, because they are waiting for "+
			"it to return\n", verb)
	} else {
		fmt.Fprintf(out, "%s the backup of cluster %s from %s\n", verb, cli.Printable(r.Origin.ClusterID),
			r.Origin.SavedAt.Format(time.DateTime))
	}
	if r.DryRun {
		fmt.Fprintln(out, "tokens continue by the clocks: if an old or a new one can be wrong, add --min-token")
	} else if r.Floor > 0 {
		fmt.Fprintf(out, "tokens continue above %d\n", r.Floor)
	}
	if r.Floor >= api.TokenExact {
		fmt.Fprintln(out, "warning: tokens are above 2^53: programs that read them as floating-point numbers, "+
			"as JavaScript does, cannot tell them apart")
	}
	return r.plan.print(out)
}
