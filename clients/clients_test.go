//go:build linux

// Package clients_test runs the unit tests of the Python and JavaScript packages. They need Linux,
// where all of 127/8 is loopback. TestLanguages in test/system runs the conformance suite.
package clients_test

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// hangMargin is how long before go test's timeout a command that hangs is ended, since that timeout
// would lose its output. A shorter limit would fail the whole Python suite on a busy host.
const hangMargin = 30 * time.Second

// A size is the setting that selects the tests of one run.
type size string

const (
	small size = "TEST_SHORT=1"      // all but the large tests, with few inputs
	full  size = "TEST_SIZED_ONLY=1" // only what small skips or scales down
)

func TestPython(t *testing.T) { testPython(t, small) }

func TestLargePython(t *testing.T) {
	kit.Large(t)
	testPython(t, full)
}

func TestJavaScript(t *testing.T) { testJavaScript(t, small) }

func TestLargeJavaScript(t *testing.T) {
	kit.Large(t)
	testJavaScript(t, full)
}

func testPython(t *testing.T, s size) {
	t.Parallel()
	const dir = "python/tests"
	python := needPython(t)
	dependOn(t, "python/src", dir, "testdata", "../docs/guide/python.md")
	command := append([]string{python, "run.py"}, s.files(t, dir, "test_*.py")...)
	out, err := run(t, dir, s, command...)
	require.NoError(t, err, out)
}

// testJavaScript runs each file in its own process. They mostly wait, so all run together.
func testJavaScript(t *testing.T, s size) {
	t.Parallel()
	const dir = "javascript/test"
	node := needNode(t)
	dependOn(t, "javascript/src", dir, "javascript/package.json", "javascript/README.md",
		"testdata", "../docs/guide/javascript.md")
	var running sync.WaitGroup
	for _, file := range s.files(t, dir, "*.test.js") {
		running.Go(func() {
			t.Run(file, func(t *testing.T) {
				out, err := run(t, dir, s, node, "--test-reporter=spec", file)
				require.NoError(t, err, out)
			})
		})
	}
	running.Wait()
}

// sizedTest matches the decorator or the options of a test that depends on the size.
var sizedTest = regexp.MustCompile(`@(large|sized)\b|\b(large|sized),`)

// files returns the matching files that have tests for this size.
func (s size) files(t *testing.T, dir, pattern string) (names []string) {
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		if s == small || sizedTest.Match(text) {
			names = append(names, filepath.Base(path))
		}
	}
	require.NotEmpty(t, names, "no file matches "+pattern)
	return names
}

func needPython(t *testing.T) string {
	t.Helper()
	return needInterpreter(t, "Python 3.9", "python3", "-c",
		"import sys; print(sys.executable); sys.exit(sys.version_info < (3, 9))")
}

func needNode(t *testing.T) string {
	t.Helper()
	return needInterpreter(t, "Node.js 26", "node", "-e",
		"console.log(process.execPath); process.exitCode = parseInt(process.versions.node) < 26 ? 1 : 0")
}

// needInterpreter skips the test unless the command succeeds. In CI, the test fails instead. It
// returns the interpreter's path, which the command prints: a version manager's wrapper is slow.
func needInterpreter(t *testing.T, version, program string, args ...string) string {
	t.Helper()
	path, err := exec.Command(program, args...).Output()
	if err == nil {
		return strings.TrimSpace(string(path))
	}
	if os.Getenv("CI") != "" {
		t.Fatalf("CI requires %s or later: %s: %v", version, program, err)
	}
	//nolint:forbidigo // make test warns of it, and CI fails
	t.Skipf("this client is NOT TESTED: install %s or later (%s: %v)", version, program, err)
	return ""
}

// dependOn makes go test's cache notice changes to files that only other processes read.
func dependOn(t *testing.T, roots ...string) {
	t.Helper()
	for _, root := range roots {
		require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if entry.Name() == "__pycache__" { // it saves each process from compiling the package
				return filepath.SkipDir
			}
			_, err = os.Stat(path)
			return err
		}))
	}
}

// run runs a command that tests a client, and returns its output.
func run(t *testing.T, dir string, s size, command ...string) (string, error) {
	ctx := t.Context()
	if deadline, ok := t.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-hangMargin))
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LOCKD="+servers.Program(t), "TMPDIR="+t.TempDir(), string(s),
		"PYTHONDONTWRITEBYTECODE=", // or each of the tests' programs would compile the package
		"NODE_EXTRA_CA_CERTS=",     // or each process would parse them
	)
	// After a hang, the tests' nodes must end too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.CombinedOutput()
	return string(out), err
}
