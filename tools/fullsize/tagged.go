package main

import (
	"errors"
	"go/build"
	"maps"
	"slices"
)

// taggedTests returns the tests in a package's files that are built only with the tags.
func taggedTests(dir string, tags []string) ([]string, error) {
	tagged := build.Default
	tagged.BuildTags = tags
	pkg, err := tagged.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	var added []string
	for _, file := range slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles) {
		always, err := build.Default.MatchFile(dir, file)
		if err != nil {
			return nil, err
		}
		if !always {
			added = append(added, file)
		}
	}
	return testsIn(dir, added)
}

// untaggedTests returns the tests that a package has without build tags.
func untaggedTests(dir string) ([]string, error) {
	pkg, err := build.ImportDir(dir, 0)
	if errors.As(err, new(*build.NoGoError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return testsIn(dir, slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles))
}

func testsIn(dir string, files []string) ([]string, error) {
	declared, err := readMentions(dir, files)
	if err != nil {
		return nil, err
	}
	return onlyTests(slices.Collect(maps.Keys(declared))), nil
}
