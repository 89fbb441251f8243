//go:build linux

package lockdrun

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/console"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// account returns the environment of an account that has no saved keys, and is not in CI.
func account(t *testing.T, cluster *servers.Lockd) []string {
	return []string{
		"PATH=" + filepath.Dir(cluster.Binary) + ":" + os.Getenv("PATH"), "XDG_STATE_HOME=" + t.TempDir(),
		"LOCKD_CONFIG=" + os.DevNull, "LOCKD_ENDPOINTS=" + cluster.Nodes.Endpoints(),
	}
}

// Each step is a script in its own session, as under cron, ssh or systemd. All share one account.
func TestFreeEndsOnlyTheScriptsOwnHold(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	cluster := servers.StartLockd(t, 1)
	const (
		hold       = "lockd hold $X"
		frees      = "lockd free $X"
		refused    = "lockd free $X; [ $? = 75 ]"
		other      = "setsid -w " + hold
		queued     = "until lockd show --json $X | grep -q position; do sleep 0.1; done"
		letsItFree = "; code=$?; touch $X.go; wait $! && [ $code = 0 ]"
	)
	holdsAndWaits := func(hold string) string {
		return "cd $XDG_STATE_HOME; sh -c '" + hold + " && touch $X.held; until [ -e $X.go ]; do sleep 0.1; done; " +
			frees + "; exit' & until [ -e $X.held ]; do sleep 0.1; done; "
	}
	for name, steps := range map[string][]string{
		"failed":       {hold, hold + "; " + refused, frees},
		"wrapped":      {hold, "out=$(timeout 600 " + hold + "); " + refused},
		"exec":         {hold, `sh -c "` + hold + "; exec " + frees + `"; [ $? = 75 ]`},
		"siblings":     {`sh -c "` + hold + `; :"; sh -c '` + hold + "; " + refused + "' && " + frees},
		"unreachable":  {hold, hold + " --endpoints 127.0.0.1:1 --endpoints-only --connect-timeout 1s; " + refused},
		"invalid":      {hold, hold + " --until never; " + refused},
		"empty":        {hold, hold + " --until ''; " + refused},
		"interrupted":  {hold, hold + " --wait 1h & " + queued + "; kill $!; wait; " + refused, frees},
		"freed-twice":  {hold + " && " + frees + " && " + other + " && " + refused},
		"retried":      {hold + " && ! " + hold + " && " + frees},
		"second-try":   {hold, "! " + hold + " && setsid -w " + frees + " && " + hold + " && " + frees},
		"claimed":      {hold, "! " + hold + " && " + hold + " --mine && " + frees},
		"forced":       {hold, "! " + hold + " && " + frees + " --force"},
		"given-key":    {hold + " --hold-key k", "! " + hold + " && " + frees + " --hold-key k"},
		"another-lock": {hold, "lockd hold $X-2 && " + frees},
		// The first script holds and waits. The second one fails before its hold.
		"running":         {holdsAndWaits(hold) + "setsid -w sh -c '" + refused + "'" + letsItFree},
		"running-sibling": {holdsAndWaits(hold) + "sh -c '" + refused + "'" + letsItFree},
		"running-helper":  {holdsAndWaits("timeout 600 "+hold) + "sh -c '" + refused + "'" + letsItFree},
		"running-heir": {
			`sh -c "` + hold + `; :"; ` + holdsAndWaits(hold+" --mine") + "sh -c '" + refused + "'" + letsItFree,
		},
		"units": {
			"INVOCATION_ID=1 " + hold, "! INVOCATION_ID=2 " + hold,
			"INVOCATION_ID=2 " + refused, "INVOCATION_ID=1 " + frees,
		},
	} {
		environment := append(account(t, cluster), "X="+name)
		for _, step := range steps {
			script := exec.CommandContext(t.Context(), "sh", "-c", step+"\nexit $?") // the shell must not exec the step
			script.Env, script.SysProcAttr = environment, &syscall.SysProcAttr{Setsid: true}
			out, err := script.CombinedOutput()
			assert.NoError(t, err, "%s: %s\n%s", name, step, out)
		}
	}
}

// A person logs in again, and forgets that the hold exists. Only a script's cleanup is refused.
func TestPersonFreesAfterFailedHold(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	cluster := servers.StartLockd(t, 1)
	environment := append(account(t, cluster), "INVOCATION_ID=desktop")
	for _, shell := range []string{"bash", "dash"} {
		first, later := console.New(t, shell, environment...), console.New(t, shell, environment...)
		first.Type("lockd hold x\n")
		first.Code(0)
		later.Type("lockd hold x\n")
		later.Code(75)
		later.Type("sh -c 'lockd hold x; lockd free x'\n")
		later.Await("did not take that hold")
		later.Type("lockd free x\n")
		later.Code(0)
	}
}
