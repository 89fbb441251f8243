//go:build external && linux

package runtimes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// TestPythonGuide runs the guide's own samples under contention, in FastAPI and in pytest.
func TestPythonGuide(t *testing.T) {
	requireInstalled(t, pins{"web": readPins(t)["web"]})
	tr := newTrial(t, row{environment: "web"}, "LOCKD_ENDPOINTS="+servers.StartLockd(t, 1).Nodes.Endpoints())
	installPython(tr)
	samples := markdown.Read(t, "../../../docs/guide/python.md").Samples("python")
	for file, marker := range map[string]string{
		"web.py":           "FastAPI()",
		"limits.py":        "def run_task",
		"unit/conftest.py": "pytest.fixture",
	} {
		i := slices.IndexFunc(samples, func(sample string) bool { return strings.Contains(sample, marker) })
		require.NotEqual(t, -1, i, "the guide has no sample with "+marker)
		require.NoError(t, os.WriteFile(filepath.Join(tr.dir, "guide", file), []byte(samples[i]), 0o600))
	}
	for _, tests := range []string{"test_contention.py", "unit"} {
		out, err := tr.shell("cd guide && python -m pytest " + tests).CombinedOutput()
		require.NoError(t, err, string(out))
	}
}

// TestPythonGreenClose shuts a client down as the guide does, on green threads.
func TestPythonGreenClose(t *testing.T) {
	requireInstalled(t, pins{"web": readPins(t)["web"]})
	tr := newTrial(t, row{environment: "web"}, "LOCKD_ENDPOINTS="+servers.StartLockd(t, 1).Nodes.Endpoints())
	installPython(tr)
	for _, library := range []string{"gevent", "eventlet"} {
		out, err := tr.shell("python green_close.py " + library).CombinedOutput()
		require.NoError(t, err, string(out))
	}
}
