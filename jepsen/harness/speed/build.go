package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// buildCommit builds lockd at a commit, using dir for the source. The binary is cached in bin.
func buildCommit(ctx context.Context, commit, dir string) (program string, err error) {
	hash, err := git(ctx, "rev-parse", "--verify", "--quiet", commit+"^{commit}")
	if shallow, _ := git(ctx, "rev-parse", "--is-shallow-repository"); err != nil && shallow == "true" {
		if _, err = git(ctx, "fetch", "--quiet", "--depth=1", "origin", commit); err == nil {
			hash, err = git(ctx, "rev-parse", "--verify", "FETCH_HEAD")
		}
	}
	if err != nil {
		return "", fmt.Errorf("nothing to compare with: commit %s is not in this repository (%w). "+
			"In a shallow clone, run git fetch --unshallow; an exported tree has no history, so clone the repository", commit, err)
	}
	program, err = filepath.Abs(filepath.Join("bin", "lockd-"+hash[:12]))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	fmt.Fprintf(os.Stderr, "Building lockd at %s: about half a minute.\n", commit)
	source := filepath.Join(dir, "source")
	if err := os.Mkdir(source, 0o700); err != nil {
		return "", err
	}
	// Unlike a worktree, an archive leaves nothing in the repository if this program is killed.
	const script = `git archive "$1" | tar -x -C "$2" && cd "$2" && go build -o "$3" ./cmd/lockd && mv "$3" "$4"`
	build := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", script, "bash", hash, source, filepath.Join(dir, "lockd"), program)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building commit %s: %w\n%s", commit, err, out)
	}
	return program, os.RemoveAll(source)
}

// git returns the output of a git command.
func git(ctx context.Context, arguments ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "git", arguments...).Output()
	return strings.TrimSpace(string(out)), err
}
