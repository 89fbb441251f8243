package golden

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// retired quotes the previous release's lines for what no build reads. This tree need not write it.
const retired = "`handoff: app/lockd:token lease=0 rewritten=false`"

// CheckRelease fails if this tree lacks a line that the golden files have in release, the source
// of the previous release. Unlike Check and Names, it notices a file that was edited by hand, or
// deleted and written again. A stable name can go if the changelog's newest section quotes it.
func CheckRelease(t *testing.T, release string) {
	t.Helper()
	tree := moduleRoot(t)
	if lost := lostSince(t, release, tree, formatsDir, retired); lost != "" {
		t.Errorf("the previous release has these lines:\n%sRestore them. %s", lost, formatAdvice)
	}
	if lost := lostSince(t, release, tree, namesDir, newestSection(read(t, tree, "CHANGELOG.md"))); lost != "" {
		t.Errorf("the previous release has these lines:\n%s%s", lost, namesAdvice)
	}
}

// lostSince returns the lines of dir's files that release has and tree lacks, except for those that
// the text announced has in backticks.
func lostSince(t *testing.T, release, tree, dir, announced string) (lost string) {
	files, err := fs.Glob(os.DirFS(release), dir+"*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files, "%s has no files in %s", release, dir)
	for _, file := range files {
		kept := slices.Collect(strings.Lines(read(t, tree, file)))
		for line := range strings.Lines(read(t, release, file)) {
			if !slices.Contains(kept, line) && !strings.Contains(announced, "`"+strings.TrimSpace(line)+"`") {
				lost += file + ": " + line
			}
		}
	}
	return lost
}

// newestSection returns the first version's section of a changelog.
func newestSection(changelog string) string {
	_, section, _ := strings.Cut(changelog, "\n## ")
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

// read returns a file's text, or "" if there is no such file.
func read(t *testing.T, root, file string) string {
	text, err := os.ReadFile(filepath.Join(root, file))
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return string(text)
}
