package stored

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/sample"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestOpenLocalDirectory(t *testing.T) {
	t.Parallel()
	for _, commit := range releases {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			data := reported(t, commit, "local")
			data.EndSessions()
			service := sample.Service{Program: servers.Program(t), Directory: t.TempDir()}
			unpack(t, commit, "local", service.Directory)
			moveToThisBoot(t, service.Directory)
			require.NoError(t, data.Compare(t.Context(), service))
			require.NoError(t, data.Use(t.Context(), service))
		})
	}
}

// moveToThisBoot gives a copy of a directory the boot ID that its writer would have recorded on
// this host. A directory keeps its data only until a reboot, and the test is about an upgrade
// without one.
func moveToThisBoot(t *testing.T, dir string) {
	const bootOffset = 16 // after the magic and the token
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	require.NoError(t, err)
	control, err := os.OpenFile(filepath.Join(dir, "control"), os.O_WRONLY, 0)
	require.NoError(t, err)
	hash := sha256.Sum256(id)
	_, err = control.WriteAt(hash[:], bootOffset)
	require.NoError(t, err)
	require.NoError(t, control.Close())
}
