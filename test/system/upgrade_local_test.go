//go:build root

package system

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// The next build raises a directory of the previous release once that has stopped using it, and
// keeps what it has stored. The previous release is then refused, and damages nothing.
func TestUpgradeOfALocalDirectory(t *testing.T) {
	first, next := builds(t)
	t.Parallel()
	url := "local://" + t.TempDir()
	raised := fmt.Sprint(url, "?level=", api.LevelLatest+1)
	run := func(want int, program, at, command string, args ...string) *process {
		t.Helper()
		p := start(t, exec.Command(program, append([]string{command, "--backend", at}, args...)...))
		p.requireExit(t, want)
		return p
	}
	run(0, first, url, "run", "import", "--", first, "value", "import", "--set", "page 7", "--ephemeral")
	run(0, first, url+"?ephemeral=true", "run", "--min-hold", "1h", "kept", "--", "true")
	run(3, first, url, "run", "--job", "nightly", "--keep-output", "nightly", "--", "sh", "-c", "echo no fuel; exit 3")

	holder := start(t, exec.Command(first, "run", "--backend", url, "x", "--", "sh", "-c", "echo held; exec sleep 600"))
	holder.awaitOutput(t, "held")
	holder.stop(t)
	require.Contains(t, run(75, next, raised, "run", "--wait", "0", "x", "--", "true").Stderr.String(),
		"another process or client has it open")
	run(0, first, url, "run", "y", "--", "true")
	holder.Kill()
	holder.wait(t)

	require.NotContains(t, run(0, next, raised, "run", "--wait", "0", "x", "--", "true").Stderr.String(), "level")
	require.Contains(t, run(64, first, url, "run", "x", "--", "true").Stderr.String(), api.ErrLevel.Error())

	run(0, next, url, "run", "next-level", "--", "true")
	require.Equal(t, "page 7", run(0, next, url, "value", "import").Stdout.String())
	run(75, next, url, "run", "--wait", "0", "kept", "--", "true")
	require.Contains(t, run(0, next, url, "jobs", "nightly").Stdout.String(), "no fuel")
}
