package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/lockd-io/lockd/test/kit/revision"
)

// buildCommit returns the path of lockd as built from a commit, which a shallow clone fetches
// first. The program is cached in bin.
func buildCommit(ctx context.Context, commit string) (program string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	source, err := revision.Source(ctx, commit)
	if err != nil {
		return "", err
	}
	hash := filepath.Base(source)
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
	// The final rename keeps a partial program out of the cache.
	const script = `mkdir -p bin && go build -C "$1" -o "$2.$$" ./cmd/lockd && mv "$2.$$" "$2"`
	if _, err := outputOf(ctx, "bash", "-c", script, "bash", source, program); err != nil {
		return "", fmt.Errorf("build commit %s: %w", commit, err)
	}
	return program, nil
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
