package servers

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/revision"
)

// Program returns the absolute path of the lockd under test: $TEST_LOCKD, which make sets, or else
// a build of this tree. A test process builds at most once.
func Program(t testing.TB) string {
	t.Helper()
	program, err := FindProgram()
	require.NoError(t, err)
	return program
}

// Jepsen returns the absolute path of the lockd-jepsen under test, which is next to Program.
func Jepsen(t testing.TB) string {
	t.Helper()
	program := filepath.Join(filepath.Dir(Program(t)), "lockd-jepsen")
	if os.Getenv("TEST_LOCKD") == "" {
		_, err := buildJepsen()
		require.NoError(t, err, "build lockd-jepsen")
	}
	_, err := os.Stat(program) // makes the file an input of the cached result
	require.NoError(t, err, "want lockd-jepsen next to $TEST_LOCKD: run make build")
	return program
}

// GoDriver returns the absolute path of a build of test/kit/godriver.
func GoDriver(t testing.TB) string {
	t.Helper()
	program, err := buildGoDriver()
	require.NoError(t, err, "build the Go client's driver")
	require.FileExists(t, program) // makes the file an input of the cached result
	return program
}

// NextLevel returns the absolute path of this tree's lockd with one more feature level, for upgrade
// tests: see fsm/api/level_next.go. It recompiles nearly everything, so -short tests must not
// call it.
func NextLevel(t testing.TB) string {
	t.Helper()
	program, err := buildNextLevel()
	require.NoError(t, err, "build lockd with -tags=nextlevel")
	return program
}

// PreviousRelease returns the absolute path of the previous release's lockd. That needs the git
// history and a complete build, so only tests with a build tag may call it.
func PreviousRelease(t testing.TB) string {
	t.Helper()
	program, err := buildPrevious()
	require.NoError(t, err, "build the previous release")
	return program
}

// PreviousGoDriver is like PreviousRelease, for that release's test/kit/godriver.
func PreviousGoDriver(t testing.TB) string {
	t.Helper()
	program, err := buildPreviousGoDriver()
	require.NoError(t, err, "build the previous release's Go driver")
	return program
}

// FindProgram is Program for TestMain. The test cache records only what happens during m.Run, so a
// test must also call Program if its cached result is to expire when lockd changes.
func FindProgram() (string, error) {
	program := os.Getenv("TEST_LOCKD")
	if program == "" {
		var err error
		if program, err = buildLockd(); err != nil {
			return "", fmt.Errorf("build lockd: %w", err)
		}
	}
	if _, err := os.Stat(program); err != nil { // makes the file an input of the cached result
		return "", err
	}
	return filepath.Abs(program)
}

var (
	buildLockd    = sync.OnceValues(func() (string, error) { return build("lockd", "cmd/lockd") })
	buildJepsen   = sync.OnceValues(func() (string, error) { return build("lockd-jepsen", "cmd/lockd-jepsen") })
	buildGoDriver = sync.OnceValues(func() (string, error) { return build("godriver", "test/kit/godriver") })

	buildNextLevel = sync.OnceValues(func() (string, error) {
		return build("lockd-next", "cmd/lockd", "-tags=nextlevel")
	})
	buildPrevious = sync.OnceValues(func() (string, error) {
		return buildReleased("lockd-previous", "cmd/lockd")
	})
	buildPreviousGoDriver = sync.OnceValues(func() (string, error) {
		return buildReleased("godriver-previous", "test/kit/godriver")
	})
)

// buildReleased builds a program of the previous release.
func buildReleased(name, dir string) (string, error) {
	source, err := revision.PreviousRelease()
	if err != nil {
		return "", err
	}
	return buildFrom(source, name, dir)
}

// build builds a program of this tree.
func build(name, dir string, flags ...string) (string, error) {
	return buildFrom("", name, dir, flags...)
}

// buildFrom builds a program from a source tree, or from this one if source is empty. It builds
// into this tree's bin, because no test could remove a temporary directory that all share.
func buildFrom(source, name, dir string, flags ...string) (string, error) {
	out, err := exec.Command("go", "list", "-m", "-f={{.Dir}}", "github.com/lockd-io/lockd").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	root := strings.TrimSpace(string(out))
	program := filepath.Join(root, "bin", "test", name)
	partial := fmt.Sprint(program, ".", os.Getpid()) // another test process might be running program
	args := slices.Concat([]string{"build", "-C", cmp.Or(source, root)}, flags, []string{"-o", partial, "./" + dir})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return program, os.Rename(partial, program)
}
