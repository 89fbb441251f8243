package main

import (
	"crypto/sha256"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// notProduct matches the documents, the tests and the tools for development. Every other file is
// the product, so a file of a new kind counts until it is listed here.
var notProduct = regexp.MustCompile(strings.Join([]string{
	`\.md$`, `^docs/`, `^examples/`, `^findings/`,

	`_test\.go$`, `(^|/)testdata/`, `^test/`, `^cluster/internal/clustertest/`,
	`^clients/\w+/(tests?|typetest)/`, `^jepsen/(suite|adapters|internal/(clients|fleetbed|testbed))/`,

	`^tools/`, `^\.ci/`, `^\.github/`, `^\.gitignore$`, `^\.golangci\.yaml$`,
}, "|"))

// shipped matches what is product although it is under test: the backends' contract suite with its
// storybooks, and the harnesses that lockd-jepsen links.
var shipped = regexp.MustCompile(`^test/(backendtest|story|harness)/`)

func isOutsideProduct(file string) bool {
	if shipped.MatchString(file) {
		file = strings.TrimPrefix(file, "test/")
	}
	return notProduct.MatchString(file)
}

// productDigest identifies the product's files in HEAD. It still does so after a rebase, and in a
// shallow clone, where the commit of a result is missing.
func (t tier) productDigest() (string, error) {
	entries, err := t.output("git", "ls-tree", "-r", "-z", "HEAD")
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, entry := range splitAtNul(entries) {
		if _, file, _ := strings.Cut(entry, "\t"); !isOutsideProduct(file) {
			fmt.Fprintln(sum, entry)
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil)[:12]), nil
}

// changedSince returns the files in which the worktree differs from a commit, except for results.
func (t tier) changedSince(commit string) ([]string, error) {
	tracked, err := t.output("git", "diff", "--name-only", "--no-renames", "-z", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := t.output("git", "ls-files", "--others", "--exclude-standard", "-z")
	isResult := func(file string) bool { return strings.HasPrefix(file, resultsDir) }
	return slices.DeleteFunc(splitAtNul(tracked+untracked), isResult), err
}

func (t tier) hasCommit(commit string) bool {
	_, err := t.output("git", "cat-file", "-e", commit+"^{commit}")
	return err == nil
}

// output runs a program in the worktree, and returns its output without the last newline.
func (t tier) output(program string, args ...string) (string, error) {
	var stderr strings.Builder
	command := exec.Command(program, args...)
	command.Dir, command.Stderr = t.root, &stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w: %s", command, err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}

func splitAtNul(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == 0 })
}
