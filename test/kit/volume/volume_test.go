//go:build root

package volume_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/volume"
)

func TestVolumeFillsAndRestores(t *testing.T) {
	t.Parallel()
	v := volume.Ext4(t, 512<<20)
	file := filepath.Join(v.Dir, "file")
	end, err := v.Fill()
	require.NoError(t, err)
	assert.ErrorIs(t, os.WriteFile(file, make([]byte, 1<<20), 0o600), syscall.ENOSPC)
	require.NoError(t, end())

	require.NoError(t, os.WriteFile(file, []byte("synced"), 0o600))
	require.NoError(t, v.Sync())
	snapshot, err := v.Snapshot()
	require.NoError(t, err)
	require.NoError(t, os.Remove(file))
	require.NoError(t, v.Restore(snapshot))
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "synced", string(text))
}
