package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/backup"
	"github.com/lockd-io/lockd/cluster/raftlog"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// snapshotTimeout is for gigabytes over a slow network.
const snapshotTimeout = 10 * time.Minute

func newSnapshot() *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, inspect and restore backups of the cluster",
		Long: `A cluster of three nodes survives the loss of one, with all locks. A backup is for the loss
of a majority. It does not bring locks back, since nothing that was held then is held now:
it makes sure that a new cluster never gives a fencing token, or the number of a session,
for a second time.`,
	}
	command.AddCommand(newSnapshotSave(), newSnapshotInspect(), newSnapshotRestore())
	return command
}

func newSnapshotSave() *cobra.Command {
	var f operatorFlags
	var dir string
	command := &cobra.Command{
		Use:   "save FILE",
		Short: "Save a backup",
		Long: `save writes a backup of the cluster's state, with everything that was acknowledged before.
Any node can do it. FILE gets its name when it is complete and checked; an older one is
replaced. Only its owner can read it, since it has the values of Redis clients' locks.
With - it is written to standard output.

A cluster that has lost its majority for good cannot be asked. Then stop a node that is
left, and save from its disk with --data-dir. Nothing is changed there. If there are
several, use the backup with the greatest epoch, and of those the greatest entry.`,
		Example: `  lockd snapshot save /var/backups/lockd-$(date +%F)
  lockd snapshot save --data-dir /var/lib/lockd last-disk`,
		RunE: func(command *cobra.Command, args []string) error {
			if dir != "" {
				return cli.WithExitCode(saveBackup(command, args[0], func(to io.Writer) error {
					damage, err := cluster.SaveDataDir(dir, to)
					if damage != nil {
						fmt.Fprintf(command.ErrOrStderr(), "lockd: warning: a part of %s is damaged; the backup has everything before that: %v\n", dir, damage)
					}
					return err
				}))
			}
			return f.operate(command.Context(), func(ctx context.Context, nodes admin.Operator) error {
				return saveBackup(command, args[0], func(to io.Writer) error { return nodes.SaveSnapshot(ctx, to) })
			})
		},
	}
	f.add(command, snapshotTimeout)
	command.Flags().StringVar(&dir, "data-dir", "", "save from the data directory of a node that does not run")
	command.Flags().Lookup("data-dir").Annotations = map[string][]string{cli.TypedOnly: {}}
	return command
}

// saveBackup has a backup written to a file, checks it, and says what it has. With - it is only written to standard output.
func saveBackup(command *cobra.Command, path string, write func(io.Writer) error) error {
	if path == "-" {
		return write(command.OutOrStdout())
	}
	if err := saveFile(path, write); err != nil {
		return err
	}
	_, state, err := readBackup(path)
	if err != nil {
		return err
	}
	sessions, held, _ := state.Sizes()
	fmt.Fprintf(command.OutOrStdout(), "saved %s: entry %d, epoch %d, %d sessions, %d locks held\n", path, state.Applied(), state.LastToken().Epoch(), sessions, held)
	return nil
}

// saveFile writes a file that only its owner can read, and that has its name once it is complete.
func saveFile(path string, write func(io.Writer) error) (err error) {
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(file.Name()))
		}
	}()
	err = write(file)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	return raftlog.SyncDir(filepath.Dir(path)) // or a power cut takes the name back
}

func readBackup(path string) (backup.Origin, *fsm.State, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return backup.Origin{}, nil, cli.Usagef("%v", err)
	}
	if err != nil {
		return backup.Origin{}, nil, err
	}
	defer file.Close()
	origin, state, err := backup.Read(file)
	if err != nil {
		return origin, nil, cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w", path, err))
	}
	return origin, state, nil
}

// A contents is what a backup has. Its JSON is what scripts read.
type contents struct {
	backup.Origin
	Index    fsm.Index     `json:"index"`
	Level    fsm.Level     `json:"level"`
	Epoch    fsm.Epoch     `json:"epoch"`
	Sessions int           `json:"sessions"`
	Held     int           `json:"held"`
	Waiting  int           `json:"waiting"`
	Keys     int           `json:"keys"`
	Names    []prefixCount `json:"names"`
}

// A prefixCount says how many names in use begin with a prefix.
type prefixCount struct {
	Prefix string `json:"prefix"`
	Names  int    `json:"names"`
}

func newSnapshotInspect() *cobra.Command {
	var asJSON bool
	command := &cobra.Command{
		Use:   "inspect FILE",
		Short: "Show what a backup has",
		Long: `inspect checks a backup completely, and shows where it comes from and what it has: how many
sessions, locks and keys, and the names by the part before their first slash. It needs no
cluster.`,
		RunE: func(command *cobra.Command, args []string) error {
			origin, state, err := readBackup(args[0])
			if err != nil {
				return err
			}
			c := contentsOf(origin, state)
			if asJSON {
				return printJSON(command.OutOrStdout(), c)
			}
			return c.print(command.OutOrStdout())
		},
	}
	command.Flags().BoolVar(&asJSON, "json", false, "one JSON object")
	return command
}

func contentsOf(origin backup.Origin, state *fsm.State) contents {
	c := contents{Origin: origin, Index: state.Applied(), Level: state.Level(), Epoch: state.LastToken().Epoch()}
	c.Sessions, c.Held, c.Waiting = state.Sizes()
	c.Keys, _ = state.Keyspace().Sizes()
	c.Names = []prefixCount{}
	view, after := state.View(), ""
	for more := true; more; {
		var page []fsm.LockView
		page, more = view.Locks("", after, pageSize)
		for _, lock := range page {
			prefix, _, found := strings.Cut(lock.Name, "/")
			if found {
				prefix += "/"
			}
			if n := len(c.Names); n == 0 || c.Names[n-1].Prefix != prefix {
				c.Names = append(c.Names, prefixCount{Prefix: prefix})
			}
			c.Names[len(c.Names)-1].Names++
			after = lock.Name
		}
	}
	return c
}

// listedPrefixes is how many prefixes people see.
const listedPrefixes = 20

func (c *contents) print(out io.Writer) error {
	w := table(out)
	fmt.Fprintf(w, "cluster\t%s\nsaved\t%s by %s\nentry\t%d\nfeature level\t%d\nepoch\t%d\nsessions\t%d\nlocks held\t%d\nwaiting\t%d\nkeys of etcd clients\t%d\n",
		c.ClusterID, c.SavedAt.Format(time.DateTime), c.Node, c.Index, c.Level, c.Epoch, c.Sessions, c.Held, c.Waiting, c.Keys)
	if len(c.Names) > 0 {
		fmt.Fprintln(w, "\nPREFIX\tNAMES")
	}
	for i, n := range c.Names {
		if i == listedPrefixes {
			fmt.Fprintf(w, "%d more (--json has all)\t\n", len(c.Names)-i)
			break
		}
		fmt.Fprintf(w, "%s\t%d\n", cli.Printable(n.Prefix), n.Names)
	}
	return w.Flush()
}

func newSnapshotRestore() *cobra.Command {
	var f operatorFlags
	var o admin.Restore
	var epoch uint16
	command := &cobra.Command{
		Use:   "restore [FILE] --epoch N",
		Short: "Let a new cluster take the place of a lost one",
		Long: `restore takes over the numbers of a lost cluster, so that no fencing token comes again, and
the keys that etcd's clients had written without a lease. All sessions and locks of the
backup are over. Clients of the lost cluster continue in the new one, with new sessions.

Form a new cluster first, with empty data directories and "lockd serve --await-backup":
it grants nothing before it has the backup. Without that flag it grants locks to new
clients while those of the lost cluster still work under theirs, and is then in use, so
that this command refuses it.

After the restore, nothing is granted for as long as the longest TTL in the backup, and for
at least 10 seconds, because clients may still believe that they hold their locks. If any
client may have a longer TTL, give that with --longest-ttl. Some locks have no such end,
above all those of Redis clients without an expiry: then restore is refused, and names them.
Locks that were taken after the backup was saved are not known to it. If no client of the
lost cluster runs any more, give --clients-stopped.

--epoch is the first part of all new tokens. It must be greater than any that this
service has ever had: one more than "lockd snapshot inspect FILE" shows, or, if a backup
was restored since FILE was saved, than that restore has printed; then also give
--skip-epochs.

Without any backup, give --no-backup and an epoch that is certainly greater. The epoch of
a token is the token divided by 2^48, rounded down. Then restart all clients of the lost
cluster: they cannot know that this one takes its place.`,
		Example: `  lockd snapshot restore /var/backups/lockd-2026-12-01 --epoch 2
  lockd snapshot restore --no-backup --epoch 9`,
		RunE: func(command *cobra.Command, args []string) error {
			o.Epoch = fsm.Epoch(epoch)
			file, origin, err := chosenBackup(o, args)
			if err != nil {
				return err
			}
			defer file.Close()
			return f.operate(command.Context(), func(ctx context.Context, cluster admin.Operator) error {
				done, err := cluster.RestoreSnapshot(ctx, file, o)
				if err == nil {
					printRestored(command.OutOrStdout(), origin, done)
				}
				return err
			})
		},
	}
	f.add(command, snapshotTimeout)
	command.Flags().Uint16Var(&epoch, "epoch", 0, "epoch of the new tokens, greater than all earlier ones")
	command.Flags().BoolVar(&o.SkipEpochs, "skip-epochs", false, "--epoch is not the one after that of the backup, because another restore had that")
	command.Flags().BoolVar(&o.ClientsStopped, "clients-stopped", false, "no client of the old cluster runs any more: grant locks at once")
	command.Flags().DurationVar(&o.LongestTTL, "longest-ttl", 0, "longest TTL of any client, if that is more than 10s and than the backup knows: grant nothing for so long")
	command.MarkFlagsMutuallyExclusive("clients-stopped", "longest-ttl")
	command.Flags().BoolVar(&o.NoBackup, "no-backup", false, "there is no FILE: only take over the numbers, as far as --epoch tells them")
	return command
}

// chosenBackup opens and checks the backup, if there is one, and checks the options.
func chosenBackup(o admin.Restore, args []string) (file *os.File, origin backup.Origin, err error) {
	switch {
	case o.NoBackup && len(args) > 0:
		return nil, origin, cli.Usagef("--no-backup: there is no FILE then")
	case o.NoBackup && o.Epoch <= fsm.New().LastToken().Epoch():
		return nil, origin, cli.Usagef("--no-backup: give --epoch N, greater than any that this service has ever had: 2, if no backup was ever restored")
	case o.NoBackup:
		return nil, origin, nil
	case len(args) == 0:
		return nil, origin, cli.Usagef("give the file that lockd snapshot save has written")
	}
	origin, state, err := readBackup(args[0])
	if err == nil {
		err = checkEpoch(o, state.LastToken().Epoch())
	}
	if err == nil {
		file, err = os.Open(args[0])
	}
	return file, origin, err
}

// checkEpoch checks --epoch against the last epoch of the backup, as the cluster does.
func checkEpoch(o admin.Restore, last fsm.Epoch) error {
	const otherwise = "If no backup of this service was restored since this one was saved, give --epoch %d; " +
		"else the number that the last restore has printed for the next time, with --skip-epochs"
	switch {
	case o.Epoch <= last:
		return cli.Usagef("--epoch must be greater than %d, the epoch of the backup. "+otherwise, last, last+1)
	case o.Epoch > last+1 && !o.SkipEpochs:
		return cli.Usagef("--epoch %d: the backup has epoch %d. "+otherwise, o.Epoch, last, last+1)
	}
	return nil
}

// printRestored says what was restored, and what nobody can know.
func printRestored(out io.Writer, origin backup.Origin, done admin.Restored) {
	if origin.ClusterID == "" {
		fmt.Fprintln(out, "the cluster begins without a backup: restart all clients of the lost one, since they wait for that")
	} else {
		fmt.Fprintf(out, "restored the backup of cluster %s from %s: %d keys of etcd clients\n", origin.ClusterID, origin.SavedAt.Format(time.DateTime), done.Keys)
	}
	if done.Quiet > 0 {
		fmt.Fprintf(out, `locks are granted again in %v, when those of the lost cluster are over for their holders
note: only locks in a backup are known. If clients have others, with a longer TTL or expiry than that, stop them now
`, done.Quiet)
	}
	if done.Epoch > fsm.EpochExact {
		fmt.Fprintf(out, "warning: tokens of epoch %d are above 2^53: programs that read them as floating-point numbers, as JavaScript does, cannot tell them apart\n", done.Epoch)
	}
	fmt.Fprintf(out, "note for the next time: the epoch is %d now, so that must be --epoch %d\n", done.Epoch, done.Epoch+1)
}
