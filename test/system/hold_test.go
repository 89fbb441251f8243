//go:build root

package system

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
)

// A person holds a lock manually, and a process and then a second person wait for it while the
// leader dies. When the lock is freed, the process gets it, followed by the second person.
func TestHoldOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	hold := func(who string, more ...string) *process {
		return start(t, exec.Command(binary, append([]string{
			"hold", "deploy", "--who", who, "--hold-key", who + "'s key", "--endpoints", c.endpoints(),
		}, more...)...))
	}
	hold("anna", "--why", "freeze").requireExit(t, 0)
	waiting := func(n int) {
		kit.WaitFor(t, "all wait", func() bool { return len(c.show("deploy").Waiters) >= n })
	}
	job := c.run("deploy", "--", "echo", "deployed")
	waiting(1)
	ben := hold("ben", "--wait", "10m")
	waiting(2)
	leader := c.leader()
	leader.Kill()
	if out, err := lockd(t.Context(), "hold", "deploy", "--hold-key", "anna's key", "--for", "1h", "--endpoints",
		c.endpoints()); err != nil || !strings.Contains(out, ": freeze") {
		t.Errorf("%v: got %s; want a text with %q", err, out, ": freeze")
	}
	if job.Stdout.String() != "" || !ben.Running() {
		t.Errorf("before the lock is free: %q, %s", job.Stdout.String(), ben.Stderr.String())
	}
	mustLockd(t, "free", "deploy", "--hold-key", "anna's key", "--endpoints", c.endpoints())
	if code := job.wait(t); code != 0 || job.Stdout.String() != "deployed\n" {
		t.Errorf("exit code %d: %s", code, job.Stderr.String())
	}
	if code := ben.wait(t); code != 0 || !strings.Contains(ben.Stdout.String(), "deploy is held by ben since") {
		t.Errorf("exit code %d: %s%s", code, ben.Stdout.String(), ben.Stderr.String())
	}
}
