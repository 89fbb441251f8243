//go:build unix

package stored

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/sample"
)

// These commits have files in testdata. They are listed so that a missing file fails a test.
var (
	// earlyBuilds has a commit for each format before the first release.
	earlyBuilds = []string{"7ccd97c", "ab93ad91", "26d1d556", "63160270", "fedceb0e", "b81ea9569", "3102c1440"}
	releases    = []string{"23746554a", "ed0eb4522"}
)

func TestEveryBuildIsListed(t *testing.T) {
	entries, err := os.ReadDir("testdata")
	require.NoError(t, err)
	var found []string
	for _, e := range entries {
		found = append(found, e.Name())
	}
	require.ElementsMatch(t, slices.Concat(earlyBuilds, releases), found, "list each directory of testdata in releases")

	text, err := os.ReadFile("../kit/revision/previous-release.txt")
	require.NoError(t, err)
	words := strings.Fields(string(text))
	previous := words[len(words)-1]
	require.True(t, strings.HasPrefix(previous, releases[len(releases)-1]),
		"the previous release has no files: run go run ./test/stored/write %.9s, and add it to releases", previous)
}

// reported returns what a build reported about one of its files.
func reported(t *testing.T, commit, name string) *sample.Data {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", commit, name+".json"))
	require.NoError(t, err)
	var data sample.Data
	require.NoError(t, json.Unmarshal(text, &data))
	require.NotEmpty(t, data.Contents)
	return &data
}

// unpack copies a directory that a build has written to dir.
func unpack(t *testing.T, commit, name, dir string) {
	t.Helper()
	file, err := os.Open(filepath.Join("testdata", commit, name+".tar.gz"))
	require.NoError(t, err)
	defer file.Close()
	plain, err := gzip.NewReader(file)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	for archive := tar.NewReader(plain); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return
		}
		require.NoError(t, err)
		path, mode := filepath.Join(dir, header.Name), header.FileInfo().Mode()
		if mode.IsDir() {
			require.NoError(t, os.Mkdir(path, mode.Perm()))
			continue
		}
		content := make([]byte, header.Size)
		_, err = io.ReadFull(archive, content)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, content, mode.Perm()))
	}
}
