//go:build root

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// lockd run waits for a step that /proc does not show. The step runs as another user, as after
// sudo.
func TestRunWaitsForAHiddenStep(t *testing.T) {
	t.Parallel()
	// The runner keeps only the capabilities with which its script changes the step's user.
	const limited = `exec setpriv --regid 4000 --clear-groups --bounding-set -all,+setuid,+dac_override "$@"`
	for name, isolate := range map[string][]string{
		"hidepid":         {"unshare", "--mount", "sh", "-c", "mount -t proc -o hidepid=2 proc /proc && " + limited, "sh"},
		"the host's proc": {"unshare", "--pid", "--fork", "sh", "-c", `"$@"; exit`, "sh"},
		"no proc":         {"unshare", "--mount", "sh", "-c", `mount -t tmpfs none /proc && exec "$@"`, "sh"},
	} {
		finished := filepath.Join(t.TempDir(), "finished")
		run := exec.CommandContext(t.Context(), isolate[0], isolate[1:]...)
		run.Args = append(run.Args, servers.Program(t), "run", "--endpoints", servers.StartLockd(t, 1).Nodes.Endpoints(), "a",
			"--", "sh", "-c", `setpriv --reuid 4001 sh -c 'sleep 2; echo done' >"$0" 2>&1 & sleep 0.3`, finished)
		out, err := run.CombinedOutput()
		require.NoError(t, err, "%s: %s", name, out)
		text, _ := os.ReadFile(finished)
		assert.Equal(t, "done\n", string(text), "%s: %s", name, out)
	}
}
