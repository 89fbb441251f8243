package cluster

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// The replicas of one host have distinct directories, which do not depend on the host's address.
func TestDefaultDirNames(t *testing.T) {
	dirOf := func(name, listen, advertise string) string {
		c := Config{Voters: 3, Join: []string{"127.0.0.1:7600"}, Listen: listen, Advertise: advertise}
		require.NoError(t, c.SetDefaults(t.Context(), name))
		return c.DataDir
	}
	require.True(t, dirOf("", ":7600", "10.0.0.1:7600") == dirOf("", "0.0.0.0:7600", "10.0.0.2:7600"),
		"the directory depends on the advertised address")
	seen := make(map[string]bool)
	for _, node := range [][2]string{
		{"", ":7600"}, {"", ":7601"}, {"", "127.0.0.1:7600"}, {"", "127.0.0.2:7600"}, {"", "[::1]:7600"},
		{"a/b", ":7600"}, {"a-b", ":7600"}, {"", "127.0.0.1:0"}, {"", "127.0.0.1:0"},
	} {
		dir := dirOf(node[0], node[1], "10.0.0.1:7600")
		require.True(t, !seen[dir], fmt.Sprintf("%q shares %s with another node", node, dir))
		seen[dir] = true
	}
}

// A passing problem of the host must not cost a fleet its log, and neither must a bug.
//
//fault:bug-sets-directory-aside
func TestOnlyDamageIsSetAside(t *testing.T) {
	for err, want := range map[error]bool{
		ErrFormat: true, ErrLevel: true, raftlog.ErrDamaged: true, syscall.ENOENT: true, errors.New("bad magic"): true,
		syscall.ENOSPC: false, syscall.EMFILE: false, syscall.EROFS: false, syscall.ENOMEM: false,
		raftlog.ErrFull: false, datadir.ErrInUse: false, ErrStorage: false, ErrBug: false,
	} {
		if got := blamesContents(&os.PathError{Op: "open", Err: err}); got != want {
			t.Errorf("%v: set aside is %v, want %v", err, got, want)
		}
	}
}
