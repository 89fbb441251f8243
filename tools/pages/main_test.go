package main

import (
	"io/fs"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/docs"
)

func TestCopyPages(t *testing.T) {
	const kept = "[a](../b/README.md#x) ![b](p.png) [c](#y) [d](https://example.com/a.go)"
	repository := fstest.MapFS{
		"README.md":   {},
		"docs/a.md":   {Data: []byte(kept + " [e](../b/main.go#L3) [f](../b)")},
		"docs/p.png":  {Data: []byte("](not-a-link)")},
		"b/README.md": {Data: []byte("[a](../docs/a.md)")},
		"b/main.go":   {},
		"b/notes.md":  {},
	}
	dir := t.TempDir()
	require.NoError(t, copyPages(repository, dir))
	files, err := fs.Glob(os.DirFS(dir), "*/*")
	require.NoError(t, err)
	assert.Equal(t, []string{"b/README.md", "docs/a.md", "docs/p.png"}, files)
	page, err := os.ReadFile(dir + "/docs/a.md")
	require.NoError(t, err)
	assert.Equal(t, kept+" [e]("+docs.At+"b/main.go#L3) [f]("+docs.At+"b)", string(page))

	delete(repository, "b/main.go")
	assert.EqualError(t, copyPages(repository, dir), "docs/a.md: broken link to b/main.go")
}
