package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// buildCommit returns the path of lockd as built from a commit, which a shallow clone fetches
// first. The program is cached in bin. The caller removes the directory temp.
func buildCommit(ctx context.Context, commit, temp string) (program string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	hash, err := resolveCommit(ctx, commit)
	if err != nil {
		return "", fmt.Errorf("find commit %s: %w", commit, err)
	}
	// A program that was built with other settings would skew the comparison.
	settings, err := outputOf(ctx, "go", "env", "GOVERSION", "GOFLAGS", "CGO_ENABLED")
	if err != nil {
		return "", err
	}
	program = filepath.Join(root, "bin", fmt.Sprintf("lockd-%.12s-%.4x", hash, sha256.Sum256([]byte(settings))))
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	fmt.Fprintf(os.Stderr, "Building lockd at %s: about a minute.\n", commit)
	source, err := extractCommit(ctx, hash, temp)
	if err != nil {
		return "", err
	}
	// The final rename keeps a partial program out of the cache.
	const script = `mkdir -p bin && go build -C "$1" -o "$2.$$" ./cmd/lockd && mv "$2.$$" "$2"`
	if _, err := outputOf(ctx, "bash", "-c", script, "bash", source, program); err != nil {
		return "", fmt.Errorf("build commit %s: %w", commit, err)
	}
	return program, nil
}

// extractCommit writes a commit's files below temp, and returns their root. Unlike a worktree, an
// archive leaves nothing in the repository if this process is killed.
func extractCommit(ctx context.Context, commit, temp string) (string, error) {
	const script = `git archive --prefix=source/ "$1" | tar -x -C "$2"`
	if _, err := outputOf(ctx, "bash", "-o", "pipefail", "-c", script, "bash", commit, temp); err != nil {
		return "", err
	}
	return filepath.Abs(filepath.Join(temp, "source"))
}

// resolveCommit returns the full hash of a commit.
func resolveCommit(ctx context.Context, commit string) (string, error) {
	if _, err := os.Stat(".git"); err != nil {
		return "", errors.New("this source tree has no git history: clone the repository instead")
	}
	hash, err := outputOf(ctx, "git", "rev-parse", "--verify", commit+"^{commit}")
	if shallow, _ := outputOf(ctx, "git", "rev-parse", "--is-shallow-repository"); err == nil || shallow != "true" {
		return hash, err
	}
	if _, err := outputOf(ctx, "git", "fetch", "--quiet", "--depth=1", "origin", commit); err != nil {
		return "", fmt.Errorf("%w: try git fetch --unshallow", err)
	}
	return outputOf(ctx, "git", "rev-parse", "--verify", "FETCH_HEAD")
}

// outputOf returns the standard output of a command. The error includes its standard error.
func outputOf(ctx context.Context, name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
