package filesys

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestBlocksAreCountedInFragments(t *testing.T) {
	virtiofs := unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 10, Bavail: 2}
	require.Equal(t, Volume{Free: 2 * 4096, Total: 10 * 4096}, volumeOf(&virtiofs))
}

func TestInterruptedCallIsRepeated(t *testing.T) {
	results := []error{unix.EINTR, unix.EINTR, unix.EDQUOT}
	err := uninterrupted(func() (err error) {
		err, results = results[0], results[1:]
		return err
	})
	require.True(t, IsFull(err), "%v", err)
}

func TestFileGrowsAndNeverShrinks(t *testing.T) {
	for _, grow := range []func(*os.File, int64) error{Allocate, Reserve} {
		file, err := os.Create(filepath.Join(t.TempDir(), "file"))
		require.NoError(t, err)
		_, err = file.WriteString("kept")
		require.NoError(t, err)
		require.NoError(t, grow(file, 6))
		require.NoError(t, grow(file, 1))
		require.NoError(t, file.Close())
		content, err := os.ReadFile(file.Name())
		require.NoError(t, err)
		require.Equal(t, "kept\x00\x00", string(content))
	}
}
