// Package revision provides the source of earlier commits, for comparisons with this tree. It needs
// the repository's git history.
package revision

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed previous-release.txt
var previousRelease string

// PreviousRelease returns the source of the release from which this tree must be able to upgrade:
// the directory $TEST_PREVIOUS, or else that of the commit in previous-release.txt.
func PreviousRelease() (dir string, err error) {
	if dir := os.Getenv("TEST_PREVIOUS"); dir != "" {
		return dir, nil
	}
	dir, err = Source(context.Background(), previousCommit())
	if err != nil {
		return "", fmt.Errorf("%w. Or set TEST_PREVIOUS to the previous release's source", err)
	}
	return dir, nil
}

// CopyPreviousRelease is like PreviousRelease, but extracts the commit below parent instead of the
// user's cache.
func CopyPreviousRelease(ctx context.Context, parent string) (dir string, err error) {
	if dir := os.Getenv("TEST_PREVIOUS"); dir != "" {
		return dir, nil
	}
	hash, err := resolve(ctx, previousCommit())
	if err != nil {
		return "", err
	}
	dir = filepath.Join(parent, hash)
	return dir, extract(ctx, hash, dir)
}

// CheckPreviousRelease returns an error if there is neither $TEST_PREVIOUS nor a git repository.
func CheckPreviousRelease(ctx context.Context) error {
	if os.Getenv("TEST_PREVIOUS") != "" {
		return nil
	}
	if _, err := output(ctx, "git", "rev-parse", "--git-dir"); err != nil {
		return errors.New("the working directory is not in a repository")
	}
	return nil
}

func previousCommit() string {
	lines := strings.Split(strings.TrimSpace(previousRelease), "\n")
	return lines[len(lines)-1]
}

// Source returns a directory with a commit's files, whose name is the commit's hash. A shallow
// clone fetches the commit first. The directory is in the user's cache and stays there, so that Go
// compiles it only once. Do not modify it.
func Source(ctx context.Context, commit string) (dir string, err error) {
	hash, err := resolve(ctx, commit)
	if err != nil {
		return "", fmt.Errorf("find commit %s: %w", commit, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir = filepath.Join(cache, "lockd-source", hash)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := extract(ctx, hash, dir); err != nil {
		return "", fmt.Errorf("extract commit %s: %w", commit, err)
	}
	return dir, nil
}

// resolve returns the full hash of a commit.
func resolve(ctx context.Context, commit string) (string, error) {
	shallow, err := output(ctx, "git", "rev-parse", "--is-shallow-repository")
	if err != nil {
		return "", errors.New("this source tree has no git history: clone the repository instead")
	}
	hash, err := output(ctx, "git", "rev-parse", "--verify", commit+"^{commit}")
	if err == nil || shallow != "true" {
		return hash, err
	}
	if _, err := output(ctx, "git", "fetch", "--quiet", "--depth=1", "origin", commit); err != nil {
		return "", fmt.Errorf("%w: try git fetch --unshallow", err)
	}
	return output(ctx, "git", "rev-parse", "--verify", "FETCH_HEAD^{commit}")
}

// extract creates dir atomically, since other processes might be doing the same. Unlike a worktree,
// an archive leaves nothing in the repository.
func extract(ctx context.Context, hash, dir string) error {
	partial := fmt.Sprint(dir, ".", os.Getpid())
	defer os.RemoveAll(partial)
	const script = `mkdir -p "$2" && git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$2"`
	if _, err := output(ctx, "bash", "-o", "pipefail", "-c", script, "bash", hash, partial); err != nil {
		return err
	}
	if err := os.Rename(partial, dir); !errors.Is(err, os.ErrExist) {
		return err
	}
	return nil
}

// output returns the standard output of a command. The error includes its standard error.
func output(ctx context.Context, name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
