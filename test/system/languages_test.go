//go:build root

package system

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/conformance"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// debianPython is not whichever python3 comes first in PATH.
const debianPython = "/usr/bin/python3 -B "

// Every client library passes the conformance suite. It starts many processes, so they run one at a
// time, and not next to the tests that need the CPU for elections.
func TestLanguages(t *testing.T) {
	const runCases = `"$JEPSEN" client --only "$CASES" `
	const python = "'/usr/bin/python3 driver.py"
	bytecode := t.TempDir() // or each of a hundred processes would compile the package
	cases := slices.DeleteFunc(conformance.Cases(nil), func(name string) bool {
		return testing.Short() && strings.HasPrefix(name, "grace-") // they wait for 30 s
	})
	for _, run := range []struct {
		name, dir, command string
		alone              bool // never next to another driver
	}{
		{"Go conforms", "", runCases + `'exec "$GO_DRIVER"'`, true},
		{"Python conforms", "python/tests", runCases + python + "'", false},
		{"asyncio conforms", "python/tests", runCases + python + " --asyncio'", false},
		{"JavaScript conforms", "javascript", runCases + "'node test/driver.js'", false},
		{"Python's fake conforms", "python/tests", runCases + python + "' --fake", false},
		{"asyncio's fake conforms", "python/tests", runCases + python + " --asyncio' --fake", false},
		{"JavaScript's fake conforms", "javascript", runCases + "'node test/driver.js' --fake", false},
	} {
		t.Run(run.name, func(t *testing.T) {
			// Once its context has ended, a Go call waits only 100 ms for the node. Next to the
			// other drivers, every timeout would have an unknown outcome.
			if testing.Short() && !run.alone {
				t.Parallel() // only with each other
			}
			// After a hang, timeout ends the nodes too, and the output shows how far the run got.
			cmd := exec.Command("timeout", "--kill-after=30s", "10m", "sh", "-c", run.command)
			cmd.Dir = "../../clients/" + run.dir
			cmd.Env = append(os.Environ(), "JEPSEN="+servers.Jepsen(t), "PYTHONPYCACHEPREFIX="+bytecode,
				"PYTHONDONTWRITEBYTECODE=", "GO_DRIVER="+servers.GoDriver(t), "CASES=^("+strings.Join(cases, "|")+")$")
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%s: got %v\n%s\nwant no error", run.command, err, out)
			}
			lines := strings.Split(strings.TrimSpace(string(out)), "\n")
			t.Log(lines[len(lines)-1])
		})
	}
}
