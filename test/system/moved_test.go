//go:build root

package system

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// token runs a command under a lock and returns its token.
func token(t *testing.T, endpoints string, prefix ...string) uint64 {
	t.Helper()
	p := startIn(t, prefix, "run", "--endpoints", endpoints, "--wait", "60s", "moved", "--", "sh", "-c",
		"echo $LOCKD_TOKEN")
	p.requireExit(t, 0)
	return number(t, p.Stdout.String())
}

// moveTo makes the node start at another address.
func (n *node) moveTo(address, join string) {
	n.Address = address
	n.SetFlag("--listen", address)
	n.SetFlag("--join", join)
}

// awaitAddresses waits until every node reports all nodes as alive at their current addresses.
func (c *cluster) awaitAddresses(flags ...string) {
	c.t.Helper()
	poll(c.t, "all nodes know each other's addresses", func() bool {
		for _, asked := range c.nodes {
			var s status
			args := append([]string{"status", "--endpoints", asked.Address}, flags...)
			if query(&s, args...) != nil || s.Leader == "" || len(s.Nodes) != len(c.nodes) {
				return false
			}
			for i, n := range s.Nodes { // both are sorted by ID
				if n.Address != c.nodes[i].Address || !n.Alive {
					return false
				}
			}
		}
		return true
	})
}

// While the original runs, a copy of its data directory is rejected, with or without --moved.
func TestUndeclaredMoveIsRefused(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	n := c.followers()[0]
	n.Signal(syscall.SIGTERM)
	n.wait(t)
	copied := filepath.Join(t.TempDir(), "copy")
	kit.Run(t, "cp", "-a", n.DataDir(), copied)
	n.boot()
	c.awaitAddresses()
	for flag, says := range map[string]string{"": "--moved", "--moved": "Stop one of them"} {
		dir := filepath.Join(t.TempDir(), "copy")
		kit.Run(t, "cp", "-a", copied, dir)
		duplicate := &node{Node: &launcher.Node{ID: n.ID, Program: binary, Args: slices.Clone(n.Args)}, t: t}
		duplicate.moveTo(porttest.Address(t), c.endpoints())
		duplicate.SetFlag("--data-dir", dir)
		if flag != "" {
			duplicate.Args = append(duplicate.Args, flag, duplicate.Address)
		}
		duplicate.boot()
		if code := duplicate.wait(t); code != 70 || !strings.Contains(duplicate.Stderr.String(), says) {
			t.Errorf("%q: exits %d, says\n%s", flag, code, duplicate.Stderr.String())
		}
		if flag == "" {
			kit.WaitFor(t, "another node to say why", func() bool {
				return c.nodes[0].logged("--moved")+c.nodes[1].logged("--moved")+c.nodes[2].logged("--moved") > 0
			})
		}
	}
	token(t, n.Address)
}

// startIn starts lockd behind a command prefix, which can select a host.
func startIn(t *testing.T, prefix []string, args ...string) *process {
	t.Helper()
	all := append(append(append([]string{}, prefix...), binary), args...)
	return start(t, exec.Command(all[0], all[1:]...))
}
