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
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// fileTimeout ends a file that hangs. It is below go test's timeout, which would lose the output.
const fileTimeout = 5 * time.Minute

func TestPython(t *testing.T) {
	t.Parallel()
	python := needPython(t)
	dependOn(t, "python/src", "python/tests", "testdata", "../docs/guide/python.md",
		"../docs/reference/libraries.md", "../docs/reference/tested-clients.md")
	runFiles(t, "python/tests/test_*.py", python, "-m", "unittest", "--verbose", "--failfast")
}

func TestJavaScript(t *testing.T) {
	t.Parallel()
	node := needNode(t)
	dependOn(t, "javascript/src", "javascript/test", "javascript/package.json", "javascript/README.md",
		"testdata", "../docs/guide/javascript.md", "../docs/reference/libraries.md")
	runFiles(t, "javascript/test/*.test.js", node, "--test-reporter=spec")
}

func needPython(t *testing.T) string {
	t.Helper()
	return needInterpreter(t, "Python 3.9", "python3", "-c",
		"import sys; print(sys.executable); sys.exit(sys.version_info < (3, 9))")
}

func needNode(t *testing.T) string {
	t.Helper()
	return needInterpreter(t, "Node.js 20", "node", "-e",
		"console.log(process.execPath); process.exitCode = parseInt(process.versions.node) < 20 ? 1 : 0")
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

// runFiles runs each matching file in its own process. They mostly wait, so all run together.
func runFiles(t *testing.T, pattern, program string, args ...string) {
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, files, "no file matches "+pattern)
	binary := servers.Program(t)
	env := append(os.Environ(), "LOCKD="+binary, "TMPDIR="+t.TempDir(), "TEST_SHORT="+kit.Size("", "1"))
	var running sync.WaitGroup
	for _, file := range files {
		running.Go(func() {
			t.Run(filepath.Base(file), func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), fileTimeout)
				defer cancel()
				cmd := exec.CommandContext(ctx, program, args...)
				cmd.Args = append(cmd.Args, filepath.Base(file))
				cmd.Dir = filepath.Dir(file)
				cmd.Env = env
				// After a hang, the file's nodes must end too.
				cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
				cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Errorf("got %v\n%s\nwant no error", err, out)
				}
			})
		})
	}
	running.Wait()
}
