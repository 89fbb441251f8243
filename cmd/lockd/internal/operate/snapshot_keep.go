package operate

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// datedBackup is the time layout of the names that --keep gives to backups. They sort by age.
const datedBackup = "lockd-20060102T150405.000Z.backup"

// rotateBackups saves a backup in dir, and then deletes the oldest ones until keep remain.
//
// It counts and deletes only intact backups of the same cluster. Otherwise, if all disks were lost
// and an empty cluster formed unnoticed, its backups would displace the ones that matter.
func rotateBackups(command *cobra.Command, dir string, keep uint, write func(io.Writer) error) error {
	earlier, err := os.ReadDir(dir)
	if err != nil {
		return cli.Usagef("with --keep, specify an existing directory: %v", err)
	}
	newest := filepath.Join(dir, time.Now().UTC().Format(datedBackup))
	if err := saveBackup(command, newest, write); err != nil {
		return err
	}
	own, err := readBackup(newest)
	if err != nil {
		return err
	}
	kept := uint(1)
	for _, entry := range slices.Backward(earlier) {
		path := filepath.Join(dir, entry.Name())
		if _, err := time.Parse(datedBackup, entry.Name()); err != nil || path == newest {
			continue
		}
		b, err := readBackup(path)
		switch {
		case err != nil:
			fmt.Fprintf(command.ErrOrStderr(), "lockd: warning: kept %v\n", err)
		case b.Origin.ClusterID != own.Origin.ClusterID:
			fmt.Fprintf(command.OutOrStdout(), "kept %s: it is from another cluster\n", path)
		case path > newest: // counting it would displace newer backups until that date
			fmt.Fprintf(command.ErrOrStderr(), "lockd: warning: kept %s, whose date is in the future; check the clock\n", path)
		case kept < keep:
			kept++
		default:
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			fmt.Fprintf(command.OutOrStdout(), "deleted %s\n", path)
		}
	}
	return nil
}
