//go:build root

package system

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/conformance"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// debianPython is not whichever python3 comes first in PATH.
const debianPython = "/usr/bin/python3 -B "

const silenceCase = "silence-forms"

var silence = flag.Bool("silence", false, "TestLanguages runs only "+silenceCase+", which waits for five minutes")

// Every client library passes the conformance suite. It starts many processes, so it does not run
// next to the tests that need the CPU for elections.
func TestLanguages(t *testing.T) {
	cases := slices.DeleteFunc(conformance.Cases(nil), func(name string) bool { return (name == silenceCase) != *silence })
	asyncioCases := cases
	if testing.Short() {
		cases = slices.DeleteFunc(cases, func(name string) bool {
			return strings.HasPrefix(name, "grace-") // they wait for 30 s
		})
		// Both of Python's APIs leave their connections to the same engine.
		engines := conformance.ConnectionCases()
		asyncioCases = slices.DeleteFunc(slices.Clone(cases), func(name string) bool {
			return slices.Contains(engines, name)
		})
	}

	// Once its context has ended, a Go call waits only 100 ms for the node. Next to other drivers,
	// every timeout would have an unknown outcome. It needs little CPU, so its parts run together.
	t.Run("Go conforms", func(t *testing.T) {
		driver := fmt.Sprintf("exec %q", servers.GoDriver(t))
		parts := make([][]string, min(3, len(cases)))
		for i, name := range cases {
			parts[i%len(parts)] = append(parts[i%len(parts)], name)
		}
		var running sync.WaitGroup
		for i, part := range parts {
			running.Go(func() {
				t.Run(fmt.Sprint(i), func(t *testing.T) { wantConforms(t, part, driver) })
			})
		}
		running.Wait()
	})

	const python = "/usr/bin/python3 -S python/tests/driver.py" // -S: it needs no site packages
	const javaScript = "node javascript/test/driver.js"
	for _, run := range []struct {
		name  string
		cases []string
		args  []string
	}{
		{"Python conforms", cases, []string{python}},
		{"asyncio conforms", asyncioCases, []string{python + " --asyncio"}},
		{"JavaScript conforms", cases, []string{javaScript}},
		{"Python's fake conforms", cases, []string{python, "--fake"}},
		{"asyncio's fake conforms", cases, []string{python + " --asyncio", "--fake"}},
		{"JavaScript's fake conforms", cases, []string{javaScript, "--fake"}},
	} {
		if *silence && slices.Contains(run.args, "--fake") {
			continue // the case does not apply to fakes
		}
		t.Run(run.name, func(t *testing.T) {
			t.Parallel() // only with each other
			wantConforms(t, run.cases, run.args...)
		})
	}
}

// wantConforms runs some cases with lockd-jepsen client, in the directory clients.
func wantConforms(t *testing.T, cases []string, args ...string) {
	// After a hang, timeout ends the nodes too, and the output shows how far the run got.
	cmd := exec.Command("timeout", "--kill-after=30s", "10m", servers.Jepsen(t), "client",
		"--only", "^("+strings.Join(cases, "|")+")$")
	cmd.Args = append(cmd.Args, args...)
	cmd.Dir = "../../clients"
	cmd.Env = append(os.Environ(),
		"PYTHONDONTWRITEBYTECODE=", // or each of a hundred processes would compile the package
		"NODE_EXTRA_CA_CERTS=",     // or each would parse them
	)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	t.Log(lines[len(lines)-1])
}
