//go:build linux && long

package clients_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/overlay"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestPlantedPython(t *testing.T) {
	checkFaults(t, "python/tests", needPython(t), "-m", "unittest", "--failfast",
		"test_lease", "test_protocol", "test_work", "test_nesting", "test_manager", "test_dialing", "test_fleet",
		"test_bridge")
}

func TestPlantedJavaScript(t *testing.T) {
	checkFaults(t, "javascript/test", needNode(t), "--test",
		"bridge.test.js", "connector.test.js", "fleet.test.js", "holds.test.js", "nesting.test.js",
		"protocol.test.js", "work.test.js")
}

// checkFaults runs a package's tests in a copy of their directory. They must pass without a fault,
// and fail with each one that is marked in the package.
func checkFaults(t *testing.T, dir, program string, args ...string) {
	pkg, tests, _ := strings.Cut(dir, "/")
	env := append(os.Environ(), "LOCKD="+servers.Program(t))
	run := func(t *testing.T, m overlay.Mutant) (string, error) {
		copied := t.TempDir()
		require.NoError(t, m.CopyScripts(pkg, ".", copied))
		ctx, cancel := context.WithTimeout(t.Context(), fileTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir = filepath.Join(copied, tests)
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := run(t, nil)
	require.NoError(t, err, out)
	faults, err := overlay.Faults(pkg)
	require.NoError(t, err)
	require.NotEmpty(t, faults)
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, err := run(t, fault.Mutant)
			require.Error(t, err, "the tests pass with the fault")
			require.Contains(t, out, "AssertionError", "the fault only crashes the tests")
		})
	}
}
