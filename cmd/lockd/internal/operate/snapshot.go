package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/durable"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// snapshotTimeout allows for gigabytes over a slow network.
const snapshotTimeout = 10 * time.Minute

func newSnapshot() *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, inspect and restore backups of the cluster",
		Long: `Backups are for recovering from the loss of a majority of the disks. A restore
keeps values, jobs, etcd keys and holds without a session, and lets running
clients move to the new cluster. See
` + docs.At + `docs/operate/runbook.md#back-up`,
	}
	command.AddCommand(newSnapshotSave(), newSnapshotInspect(), newSnapshotRestore())
	return command
}

func newSnapshotSave() *cobra.Command {
	var f operatorFlags
	var dir string
	var keep uint
	command := &cobra.Command{
		Use:   "save FILE",
		Short: "Save a backup",
		Long: `Save a backup that includes every acknowledged change. Any node can serve it.
An earlier backup in FILE is replaced once the new one is verified. If it is
another cluster's, it is kept as FILE.aside-TIME. A FILE that is no backup is
an error. FILE is readable only by its owner, because it contains the values of
Redis and Terraform locks. With -, the backup goes to standard output, and the
exit code says whether it is usable.

With --keep N, FILE is a directory. The backup gets a name with the time in it.
Once it is verified, all but this cluster's newest N such backups are deleted.

If the cluster has permanently lost quorum, stop a surviving node and save from
its disk with --data-dir, which only reads. Among several such backups, use the
highest token, and then the highest entry.`,
		Example: `  lockd snapshot save /var/backups/lockd-$(date +%F)
  lockd snapshot save --keep 14 /var/backups/lockd
  lockd snapshot save --data-dir /var/lib/lockd last-disk`,
		RunE: func(command *cobra.Command, args []string) error {
			save := func(write func(io.Writer) error) error {
				if keep > 0 {
					return rotateBackups(command, args[0], keep, write)
				}
				return saveBackup(command, args[0], write)
			}
			if dir != "" {
				return cli.WithExitCode(save(func(to io.Writer) error {
					salvaged, err := backup.SaveDataDir(dir, to)
					warnOfDamage(command.ErrOrStderr(), dir, salvaged.Damage)
					return err
				}))
			}
			return f.operate(command.Context(), func(ctx context.Context, nodes *operator.Client) error {
				return save(func(to io.Writer) error { return nodes.SaveSnapshot(ctx, to) })
			})
		},
	}
	f.add(command, snapshotTimeout)
	command.Flags().StringVar(&dir, "data-dir", "", "save from the data directory of a stopped node")
	command.Flags().Lookup("data-dir").Annotations = map[string][]string{cli.TypedOnly: {}}
	command.Flags().UintVar(&keep, "keep", 0, "save in the directory FILE, and keep this cluster's newest `N` backups")
	command.Flags().Lookup("keep").Annotations = map[string][]string{cli.TypedOnly: {}}
	return command
}

// warnOfDamage says why a backup from a data directory is incomplete, if it is.
func warnOfDamage(to io.Writer, dir string, damage error) {
	switch {
	case errors.Is(damage, cluster.ErrBug):
		fmt.Fprintf(to, "lockd: warning: the backup contains only what precedes a bug; keep %s, from which a fixed build "+
			"recovers everything: %v\n", dir, damage)
	case damage != nil:
		fmt.Fprintf(to, "lockd: warning: part of %s is damaged; the backup contains everything before the damage: %v\n",
			dir, damage)
	}
}

// saveBackup replaces a file with a backup once that is verified, and prints a summary. With "-",
// it writes the backup to standard output, and fails afterwards if it is unusable.
func saveBackup(command *cobra.Command, path string, write func(io.Writer) error) error {
	var origin backup.Origin
	var state *fsm.State
	verify := func(from io.Reader) (err error) {
		if origin, state, err = backup.Read(from); err != nil {
			return cli.Error(cli.ExitFailure, fmt.Errorf("the new backup is unusable, so keep the earlier one: %w", err))
		}
		return nil
	}
	if path == "-" {
		return durable.WriteVerified(command.OutOrStdout(), write, verify)
	}
	if err := checkReplaceable(path); err != nil {
		return err
	}
	target, err := followLink(path)
	if err != nil {
		return err
	}
	beforeReplacing := func(from io.Reader) error {
		if err := verify(from); err != nil {
			return err
		}
		return setAside(command.ErrOrStderr(), target, origin.ClusterID)
	}
	if err := (durable.File{Path: target, Perm: 0o600, Verify: beforeReplacing}).Replace(write); err != nil {
		return err
	}
	sessions, held, _ := state.Sizes()
	fmt.Fprintf(command.OutOrStdout(), "saved %s: entry %d, token %d, %d sessions, %d locks held\n",
		path, state.Applied(), state.LastToken(), sessions, held)
	return nil
}

// setAside renames the backup at path, unless it is certain to be this cluster's. After a loss of
// all disks, a nightly job would otherwise replace the only copy with an empty cluster's backup.
func setAside(warnings io.Writer, path, cluster string) error {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	earlier, err := backup.ReadOrigin(file)
	_ = file.Close() // it was only read
	//fault:save-destroys-other-backup true
	if err == nil && earlier.ClusterID == cluster {
		return nil
	}
	aside := path + ".aside-" + time.Now().UTC().Format("20060102T150405.000Z")
	if err := os.Rename(path, aside); err != nil {
		return err
	}
	fmt.Fprintf(warnings, "lockd: warning: %s was not a backup of this cluster, %s, so it is kept as %s. "+
		"If this cluster has replaced a lost one by mistake, restore that file\n", path, cluster, aside)
	return nil
}

// checkReplaceable rejects a path that holds anything other than a backup or an empty file.
func checkReplaceable(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil: // Replace creates the file, or reports why it cannot
		return nil
	case !info.Mode().IsRegular():
		return cli.Usagef("%s is not a regular file: specify a file name, or - for standard output", path)
	case info.Size() == 0:
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if !backup.Detect(file) {
		return cli.Usagef("%s exists and is not a lockd backup: remove it, or specify another file", path)
	}
	return nil
}

func readBackup(path string) (backup.Backup, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return backup.Backup{}, cli.Usagef("%v", err)
	}
	if err != nil {
		return backup.Backup{}, err
	}
	defer file.Close()
	b, err := backup.Decode(file)
	if err != nil {
		return b, cli.Error(cli.ExitFailure, fmt.Errorf("%s: %w", path, err))
	}
	return b, nil
}

// contents summarizes a backup. Scripts read its JSON.
type contents struct {
	backup.Origin
	Index    api.Index     `json:"index"`
	Level    api.Level     `json:"level"`
	Token    api.Token     `json:"token,string"`
	Sessions int           `json:"sessions"`
	Held     int           `json:"held"`
	Waiting  int           `json:"waiting"`
	Keys     int           `json:"keys"`
	Names    []prefixCount `json:"names"`
	Restore  plan          `json:"restore"` // without options
}

// A prefixCount is the number of names in use under a prefix.
type prefixCount struct {
	Prefix string `json:"prefix"`
	Names  int    `json:"names"`
}

func newSnapshotInspect() *cobra.Command {
	var asJSON bool
	command := &cobra.Command{
		Use:   "inspect FILE",
		Short: "Verify and summarize a backup",
		Long: `Verify a backup, and show its origin, its sessions, locks and keys, and its lock
names grouped by their first path segment. Then show what a restore would keep,
which names would stay held, and how long nothing would be granted. This needs
no cluster.`,
		RunE: func(command *cobra.Command, args []string) error {
			b, err := readBackup(args[0])
			if err != nil {
				return err
			}
			c := contentsOf(b)
			if asJSON {
				return cli.PrintJSON(command.OutOrStdout(), c)
			}
			return c.print(command.OutOrStdout())
		},
	}
	command.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return command
}

func contentsOf(b backup.Backup) contents {
	state := b.State
	c := contents{Origin: b.Origin, Index: state.Applied(), Level: state.Level(), Token: state.LastToken()}
	c.Restore = planOf(b, admin.Restore{})
	if all := b.Conversion; all != nil { // the state lacks what a restore omits
		c.Sessions, c.Held, c.Waiting, c.Keys = all.Sessions, all.Held, all.Waiting, all.EtcdKeys
		c.Names = countPrefixes(slices.Values(all.Names))
		return c
	}
	c.Sessions, c.Held, c.Waiting = state.Sizes()
	c.Keys, _ = state.Keyspace().Sizes()
	c.Names = countPrefixes(namesInUse(state.View()))
	return c
}

// namesInUse yields the names in use, in order.
func namesInUse(view *fsm.View) iter.Seq[string] {
	return func(yield func(string) bool) {
		for after, more := "", true; more; {
			var page []api.LockView
			page, more = view.Locks("", after, pageSize)
			for _, lock := range page {
				after = lock.Name
				if !yield(after) {
					return
				}
			}
		}
	}
}

// countPrefixes groups sorted names by their first path segment. The result is not nil.
func countPrefixes(names iter.Seq[string]) []prefixCount {
	counts := []prefixCount{}
	for name := range names {
		prefix, _, found := strings.Cut(name, "/")
		if found {
			prefix += "/"
		}
		if n := len(counts); n == 0 || counts[n-1].Prefix != prefix {
			counts = append(counts, prefixCount{Prefix: prefix})
		}
		counts[len(counts)-1].Names++
	}
	return counts
}

// listedPrefixes is how many prefixes the human-readable output shows.
const listedPrefixes = 20

func (c *contents) print(out io.Writer) error {
	w := cli.Table(out)
	fmt.Fprintf(w, "cluster\t%s\nsaved\t%s by %s\nentry\t%d\nfeature level\t%d\ntoken\t%d\nsessions\t%d\nlocks "+
		"held\t%d\nwaiting\t%d\netcd keys\t%d\n",
		cli.Printable(c.ClusterID), c.SavedAt.Format(time.DateTime), cli.Printable(c.Node), c.Index, c.Level, c.Token,
		c.Sessions, c.Held, c.Waiting, c.Keys)
	if len(c.Names) > 0 {
		fmt.Fprintln(w, "\nPREFIX\tNAMES")
	}
	for i, n := range c.Names {
		if i == listedPrefixes {
			fmt.Fprintf(w, "%d more (--json lists all)\t\n", len(c.Names)-i)
			break
		}
		fmt.Fprintf(w, "%s\t%d\n", cli.Printable(n.Prefix), n.Names)
	}
	fmt.Fprintln(w, "\nAfter a restore:")
	if err := w.Flush(); err != nil {
		return err
	}
	return c.Restore.print(out)
}

// followLink returns the file that path names. A rename would replace a symbolic link instead, and
// leave its file stale.
func followLink(path string) (string, error) {
	if _, err := os.Readlink(path); err != nil {
		return path, nil // not a link
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", cli.Usagef("%s is a link to no file: specify the file's own name: %v", path, err)
	}
	return target, nil
}
