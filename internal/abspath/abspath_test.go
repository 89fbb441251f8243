package abspath

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResolveInALinkedDirectory(t *testing.T) {
	root := t.TempDir()
	link := filepath.Join(root, "current")
	require.NoError(t, os.MkdirAll(filepath.Join(root, "releases", "7"), 0o700))
	require.NoError(t, os.Symlink("releases/7", link))
	t.Chdir(link)
	inside, above, empty, given := "./inside", "../above", "", link
	require.NoError(t, os.Mkdir(inside, 0o700))
	require.NoError(t, os.Mkdir(above, 0o700))
	require.NoError(t, Resolve(&empty, &given, &inside, &above))

	t.Chdir(root)
	require.NoError(t, os.Remove(link))
	require.DirExists(t, inside)
	require.DirExists(t, above)
	require.Empty(t, empty)
	require.Equal(t, link, given)
}

func TestResolveInARemovedDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	require.NoError(t, os.Remove(dir))
	require.NoError(t, Resolve(&dir))
	require.ErrorContains(t, Resolve(new("data")), "use an absolute path")
}
