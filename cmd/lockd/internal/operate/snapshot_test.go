package operate

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
)

// A proxy can cut a backup short without an error. The save fails, and the earlier backup stays.
//
//fault:replace-without-verifying
func TestUnusableBackupReplacesNothing(t *testing.T) {
	node, file := serveNode(t), filepath.Join(t.TempDir(), "backup")
	node.run("snapshot save "+file, 0, "saved")
	whole, err := os.ReadFile(file)
	require.NoError(t, err)
	command := new(cobra.Command)
	command.SetOut(io.Discard)
	for _, path := range []string{file, "-"} {
		err := saveBackup(command, path, func(to io.Writer) error {
			_, err := to.Write(whole[:len(whole)-1])
			return err
		})
		assert.ErrorIs(t, err, api.ErrCorrupt, path)
		require.Equal(t, cli.ExitFailure, cli.ExitCode(err), "wrong exit code")
	}
	node.run("snapshot inspect "+file, 0, "")
}

func TestBackupFollowsALink(t *testing.T) {
	node, dir := serveNode(t), t.TempDir()
	file, link := filepath.Join(dir, "backup"), filepath.Join(dir, "latest")
	require.NoError(t, os.Symlink(file, link))
	node.run("snapshot save "+link, cli.ExitUsage, "a link to no file")
	node.run("snapshot save "+file, 0, "saved")
	node.run("snapshot save "+link, 0, "saved")
	_, err := os.Readlink(link)
	require.NoError(t, err)
}

func TestBugIsNotReportedAsDamage(t *testing.T) {
	for damage, want := range map[error]string{
		cluster.ErrBug: "precedes a bug; keep DIR", errors.New("bad magic"): "part of DIR is damaged", nil: "",
	} {
		var out strings.Builder
		warnOfDamage(&out, "DIR", damage)
		if !strings.Contains(out.String(), want) || (out.Len() == 0) != (damage == nil) {
			t.Errorf("%v: got %q; want %q", damage, &out, want)
		}
	}
}
