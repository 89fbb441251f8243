//go:build system

package systemtest

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// debianPython is not whichever python3 comes first in PATH.
const debianPython = "/usr/bin/python3 -B "

// The packages in clients pass their own tests, and the conformance suite. These start many
// processes, so they run one at a time, and not next to the tests that need the CPU for elections.
func TestLanguages(t *testing.T) {
	const conformance = `"$LOCKD" jepsen --client `
	for _, run := range []struct{ name, dir, command string }{
		{"Python", "python/tests", debianPython + "-m unittest"},
		{"Python conforms", "python/tests", conformance + "'" + debianPython + "driver.py'"},
		{"asyncio conforms", "python/tests", conformance + "'" + debianPython + "driver.py --asyncio'"},
		{"JavaScript", "javascript", "node --test test/*.test.js"},
		{"JavaScript conforms", "javascript", conformance + "'node test/driver.js'"},
	} {
		t.Run(run.name, func(t *testing.T) {
			// After a hang, timeout ends the nodes too, and the output shows how far the run got.
			cmd := exec.Command("timeout", "--kill-after=30s", "10m", "sh", "-c", run.command)
			cmd.Dir, cmd.Env = "../../clients/"+run.dir, append(os.Environ(), "LOCKD="+binary)
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%s: %v\n%s", run.command, err, out)
			}
			lines := strings.Split(strings.TrimSpace(string(out)), "\n")
			t.Log(lines[len(lines)-1])
		})
	}
}
