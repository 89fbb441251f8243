//go:build unix

package certdir

import (
	"crypto/tls"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
)

func renew(t *testing.T, dir string) error {
	t.Helper()
	issuers, err := pki.FleetCAs("", []byte("a key"))
	require.NoError(t, err)
	pair, trusted, err := pki.FleetClient(issuers, "worker", pki.RightsAcquire, pki.Days(1))
	require.NoError(t, err)
	_, err = Renew(dir, pair, trusted)
	return err
}

// A worker that runs as another user can still read its key, which is a new one.
func TestRenewKeepsOwnerAndPermissions(t *testing.T) {
	dir := t.TempDir()
	f := FilesIn(dir)
	require.NoError(t, renew(t, dir))
	owner := os.Getuid()
	if owner == 0 {
		owner = 4711
	}
	require.NoError(t, os.Chown(f.Key, owner, -1))
	require.NoError(t, os.Chmod(f.Key, 0o640))
	old, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	require.NoError(t, err)

	require.NoError(t, renew(t, dir))
	renewed, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	require.NoError(t, err)
	require.NotEqual(t, old.Leaf.RawSubjectPublicKeyInfo, renewed.Leaf.RawSubjectPublicKeyInfo)
	info, err := os.Stat(f.Key)
	require.NoError(t, err)
	require.EqualValues(t, 0o640, info.Mode())
	require.EqualValues(t, owner, info.Sys().(*syscall.Stat_t).Uid)
}

func TestFailedRenewChangesNothing(t *testing.T) {
	dir := t.TempDir()
	f := FilesIn(dir)
	require.NoError(t, renew(t, dir))
	require.NoError(t, os.Rename(f.Cert, f.Cert+".real"))
	require.NoError(t, os.Symlink(f.Cert+".real", f.Cert))

	require.ErrorContains(t, renew(t, dir), "not a regular file")
	_, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	require.NoError(t, err)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 4)
}
