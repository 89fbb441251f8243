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
// first. The program is cached in bin.
func buildCommit(ctx context.Context, commit string) (program string, err error) {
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
	source, err := os.MkdirTemp("", "lockd-source-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	// Unlike a worktree, an archive leaves nothing in the repository if this process is killed. The
	// final rename keeps a partial program out of the cache.
	const script = `mkdir -p bin && git archive "$1" | tar -x -C "$2" &&
		go build -C "$2" -o "$3.$$" ./cmd/lockd && mv "$3.$$" "$3"`
	if _, err := outputOf(ctx, "bash", "-o", "pipefail", "-c", script, "bash", hash, source, program); err != nil {
		return "", fmt.Errorf("build commit %s: %w", commit, err)
	}
	return program, nil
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
