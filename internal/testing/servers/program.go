package servers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// Program returns the absolute path of the lockd under test: $TEST_LOCKD, which make sets, or else
// a build of this tree. A test process builds at most once.
func Program(t testing.TB) string {
	t.Helper()
	program, err := FindProgram()
	require.NoError(t, err)
	return program
}

// FindProgram is Program for TestMain. The test cache records only what happens during m.Run, so a
// test must also call Program if its cached result is to expire when lockd changes.
func FindProgram() (string, error) {
	program := os.Getenv("TEST_LOCKD")
	if program == "" {
		var err error
		if program, err = buildOnce(); err != nil {
			return "", fmt.Errorf("build lockd: %w", err)
		}
	}
	if _, err := os.Stat(program); err != nil { // makes the file an input of the cached result
		return "", err
	}
	return filepath.Abs(program)
}

// buildOnce builds into bin, because no test could remove a temporary directory that all share.
var buildOnce = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("go", "list", "-m", "-f={{.Dir}}", "github.com/lockd-io/lockd").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	root := strings.TrimSpace(string(out))
	program := filepath.Join(root, "bin", "test", "lockd")
	partial := fmt.Sprint(program, ".", os.Getpid()) // another test process might be running program
	if out, err := exec.Command("go", "build", "-C", root, "-o", partial, "./cmd/lockd").CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return program, os.Rename(partial, program)
})
