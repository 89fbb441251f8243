// Package golden holds what lockd has promised not to change: its formats, and its stable names.
//
// A golden file only grows. The flag -rewrite adds lines to it, but never changes or removes one.
// [CheckRelease] notices if a line that was released is removed in any other way.
package golden

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "github.com/cockroachdb/datadriven" // defines -rewrite, which the storybooks use too
	"github.com/stretchr/testify/require"
)

const (
	formatsDir   = "fsm/testdata/golden/"
	formatAdvice = "The format is frozen. Make the change at a new feature level, or put a new case in a " +
		"new storybook: see docs/internals/feature-levels.md."

	namesDir    = "test/stable/"
	namesAdvice = "Users rely on these. Keep them, unless users gain from the break, and CHANGELOG.md quotes " +
		"each line in an upgrade step: see CONTRIBUTING.md#stay-compatible."
)

// Rewriting reports whether the test runs with -rewrite.
func Rewriting() bool { return flag.Lookup("rewrite").Value.String() == "true" }

// Check compares what print writes with fsm/testdata/golden/NAME.txt, which has something that two
// builds in one cluster must agree on.
func Check(t *testing.T, name string, print func(w io.Writer)) {
	t.Helper()
	got := linesOf(print)
	if !t.Failed() {
		compare(t, formatsDir+name+".txt", got, formatAdvice)
	}
}

// Names compares the lines that print writes, in any order, with test/stable/NAME.txt. Each is
// something that docs/reference/stability.md promises.
func Names(t *testing.T, name string, print func(w io.Writer)) {
	t.Helper()
	got := linesOf(print)
	slices.Sort(got)
	if !t.Failed() {
		compare(t, namesDir+name+".txt", slices.Compact(got), namesAdvice)
	}
}

func linesOf(print func(w io.Writer)) []string {
	var text strings.Builder
	print(&text)
	return slices.Collect(strings.Lines(text.String()))
}

func compare(t *testing.T, file string, got []string, advice string) {
	t.Helper()
	if err := grow(filepath.Join(moduleRoot(t), file), got, Rewriting(), advice); err != nil {
		t.Errorf("compared with %s, %v", file, err)
	}
}

// grow returns an error unless the file has exactly these lines. With rewrite, it first adds the
// new ones, provided that all the file's lines are still there, in their order.
func grow(path string, got []string, rewrite bool, advice string) error {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	lost, added := difference(slices.Collect(strings.Lines(string(text))), got)
	switch {
	case len(got) == 0:
		return errors.New("the test has printed nothing")
	case lost != "" && added != "":
		return fmt.Errorf("these lines have changed:\n%s%s%s", lost, added, advice)
	case lost != "":
		return fmt.Errorf("these lines are gone:\n%s%s", lost, advice)
	case added == "":
		return nil
	case rewrite:
		return os.WriteFile(path, []byte(strings.Join(got, "")), 0o644)
	}
	return fmt.Errorf("these lines are new:\n%sTo promise them from now on, run this test with -rewrite", added)
}

// difference returns the lines of want that got lacks, and the lines that only got has.
func difference(want, got []string) (lost, added string) {
	for _, line := range want {
		i := slices.Index(got, line)
		if i < 0 {
			lost += "- " + line
			continue
		}
		for _, skipped := range got[:i] {
			added += "+ " + skipped
		}
		got = got[i+1:]
	}
	for _, rest := range got {
		added += "+ " + rest
	}
	return lost, added
}

func moduleRoot(t *testing.T) string {
	root, err := os.Getwd()
	require.NoError(t, err)
	for ; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
	}
	return root
}
