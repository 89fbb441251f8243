// Package oldbuild compiles lockd as of an earlier commit, for upgrade tests and benchmarks.
package oldbuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// ErrNoHistory means that the source tree is not a git repository.
var ErrNoHistory = errors.New("this source tree has no git history: clone the repository instead")

// building keeps parallel tests from compiling the same commit twice.
var building sync.Mutex

// Frozen returns the path of lockd as built from the commit that froze a feature level. Without git
// history, it skips the test and prints a warning.
func Frozen(t testing.TB, level api.Level) (program string) {
	t.Helper()
	root, err := moduleRoot(t.Context())
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(root, ".ci", "frozen"))
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(text), fmt.Sprintf("\n%d ", level))
	require.True(t, found, "the level is not in .ci/frozen")
	program, err = Commit(t.Context(), strings.Fields(rest)[0])
	if errors.Is(err, ErrNoHistory) {
		fmt.Fprintf(os.Stderr, "WARNING: %s DID NOT RUN, so upgrades are NOT TESTED: %v\n", t.Name(), err)
		t.Skip(err)
	}
	require.NoError(t, err)
	return program
}

// Commit returns the path of lockd as built from a commit, which a shallow clone fetches
// first. The program is cached in bin. The error wraps ErrNoHistory outside a git repository.
func Commit(ctx context.Context, commit string) (program string, err error) {
	root, err := moduleRoot(ctx)
	if err != nil {
		return "", err
	}
	hash, err := resolve(ctx, root, commit)
	if err != nil {
		return "", fmt.Errorf("find commit %s: %w", commit, err)
	}
	bin := filepath.Join(root, "bin")
	program = filepath.Join(bin, "lockd-"+hash[:12])
	building.Lock()
	defer building.Unlock()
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
	if _, err := run(ctx, root, "bash", "-o", "pipefail", "-c", script, "bash", hash, source, program); err != nil {
		return "", fmt.Errorf("build commit %s: %w", commit, err)
	}
	return program, nil
}

// resolve returns the full hash of a commit.
func resolve(ctx context.Context, root, commit string) (string, error) {
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil {
		return "", ErrNoHistory
	}
	hash, err := run(ctx, root, "git", "rev-parse", "--verify", commit+"^{commit}")
	if shallow, _ := run(ctx, root, "git", "rev-parse", "--is-shallow-repository"); err == nil || shallow != "true" {
		return hash, err
	}
	if _, err := run(ctx, root, "git", "fetch", "--quiet", "--depth=1", "origin", commit); err != nil {
		return "", fmt.Errorf("%w: try git fetch --unshallow", err)
	}
	return run(ctx, root, "git", "rev-parse", "--verify", "FETCH_HEAD")
}

func moduleRoot(ctx context.Context) (string, error) {
	file, err := run(ctx, "", "go", "env", "GOMOD")
	return filepath.Dir(file), err
}

// run returns the standard output of a command. The error includes its standard error.
func run(ctx context.Context, dir, name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
