//go:build root

package system

import (
	"path/filepath"
	"strings"
	"testing"
)

// Three hosts start the same job in turn, as if their clocks were skewed. It runs once, and the
// other hosts print nothing, because cron would send mail. This holds even if the host that runs
// the job dies.
func TestCronOnSeveralHosts(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	sent := filepath.Join(t.TempDir(), "sent")
	machine := func(name, script string) int {
		p := c.run("--wait", "0", "--min-hold", "1h", "--quiet", name, "--", "sh", "-c", script)
		code := p.wait(t)
		if said := p.Stderr.String(); said != "" {
			t.Errorf("%s: got %s; want none", name, said)
		}
		return code
	}
	const report = "report"
	for i, want := range []int{0, 75, 75} {
		if code := machine(report, "echo sent >> "+sent); code != want {
			t.Errorf("machine %d: exit code %d, want %d", i+1, code, want)
		}
	}
	if n := strings.Count(readFile(t, sent), "sent"); n != 1 {
		t.Errorf("%d reports", n)
	}
	const backup = "backup"
	dies := c.run("--ttl", shortTTL, "--min-hold", "1h", backup, "--", "sleep", "600")
	c.awaitHolders(backup, 1)
	dies.Kill()
	poll(t, "its session to end", func() bool {
		h := c.show(backup).Holders
		return len(h) == 1 && h[0].Session == "0"
	})
	if code := machine(backup, "true"); code != 75 {
		t.Errorf("after the death of the first machine: exit code %d", code)
	}
}
