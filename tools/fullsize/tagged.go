package main

import (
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
	declared, err := readMentions(dir, added)
	if err != nil {
		return nil, err
	}
	return onlyTests(slices.Collect(maps.Keys(declared))), nil
}
