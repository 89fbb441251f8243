package operate

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// --keep deletes only this cluster's oldest dated backups, and only after it has saved a new one.
func TestKeepBackups(t *testing.T) {
	own, other, dir := serveNode(t), serveNode(t), t.TempDir()
	dated := func(year int) string { return fmt.Sprintf("%s/lockd-%d0101T000000.000Z.backup", dir, year) }
	foreign, oldest, older, corrupt, future := dated(2001), dated(2002), dated(2003), dated(2004), dated(2999)
	manual := dir + "/before-upgrade.backup"
	other.run("snapshot save "+foreign, 0, "")
	for _, file := range []string{oldest, older, future, manual} {
		own.run("snapshot save "+file, 0, "")
	}
	require.NoError(t, os.WriteFile(corrupt, []byte("lockd-backup"), 0o600))
	remain := func(added int, want ...string) {
		t.Helper()
		files, err := filepath.Glob(dir + "/*")
		require.NoError(t, err)
		missing := func(file string) bool { return !slices.Contains(files, file) }
		if len(files) != len(want)+added || slices.ContainsFunc(want, missing) {
			t.Fatalf("%q, want %q and %d more", files, want, added)
		}
	}

	err := rotateBackups(new(cobra.Command), dir, 1, func(io.Writer) error { return io.ErrClosedPipe })
	require.ErrorIs(t, err, io.ErrClosedPipe)
	remain(0, foreign, corrupt, manual, future, older, oldest)
	own.run("snapshot save --keep 2 "+dir, 0, "deleted .*lockd-2002")
	remain(1, foreign, corrupt, manual, future, older)
	own.run("snapshot save --keep 1 "+dir, 0, "deleted .*lockd-2003")
	remain(1, foreign, corrupt, manual, future)
	own.run("snapshot save --keep 1 "+manual, cli.ExitUsage, "existing directory")
}

// A nightly job goes on saving after the cluster was replaced by an empty one.
//
//fault:save-destroys-other-backup
func TestSaveSetsAnotherClustersBackupAside(t *testing.T) {
	lost, empty, dir := serveNode(t), serveNode(t), t.TempDir()
	file := filepath.Join(dir, "nightly")
	lost.run("snapshot save "+file, 0, "")
	theirs, err := os.ReadFile(file)
	require.NoError(t, err)
	for i, content := range []string{string(theirs), "lockd-backup 99 of an unknown format\n"} {
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		empty.run("snapshot save "+file, 0, "kept as .*nightly.aside-")
		empty.run("snapshot save "+file, 0, "^saved")
		aside, err := filepath.Glob(file + ".aside-*")
		require.NoError(t, err)
		require.Len(t, aside, i+1)
		kept, err := os.ReadFile(aside[i])
		require.NoError(t, err)
		require.Equal(t, content, string(kept))
	}
}
