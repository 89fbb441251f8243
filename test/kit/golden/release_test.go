package golden

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLinesLostSinceARelease(t *testing.T) {
	release, tree := t.TempDir(), t.TempDir()
	require.NoError(t, os.CopyFS(release, fstest.MapFS{
		"d/edited.txt":  {Data: []byte("announced\nchanged = 1\nkept\nmentioned\nold news\n")},
		"d/deleted.txt": {Data: []byte("kept\n")},
	}))
	require.NoError(t, os.CopyFS(tree, fstest.MapFS{"d/edited.txt": {Data: []byte("added\nchanged = 12\nkept\n")}}))
	const changelog = "# Changelog\n\n## [2]\n\n### Steps\n\n`announced` is mentioned.\n\n## [1]\n\n`old news`\n"
	assert.Equal(t, "d/deleted.txt: kept\nd/edited.txt: changed = 1\nd/edited.txt: mentioned\nd/edited.txt: old news\n",
		lostSince(t, release, tree, "d/", newestSection(changelog)))
}
