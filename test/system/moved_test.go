//go:build root

package system

import (
	"fmt"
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

// With --moved, one member moves, and then all of them swap addresses.
func TestMoved(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	first := token(t, c.endpoints())
	n := c.followers()[0]
	n.Signal(syscall.SIGTERM)
	n.wait(t)
	n.moveTo(porttest.Address(t), c.endpoints())
	n.SetFlag("--moved", n.Address)
	n.boot()
	c.awaitAddresses()
	second := token(t, n.Address)

	c.all().Kill()
	join, before := c.endpoints(), []string{}
	for _, n := range c.nodes {
		before = append(before, n.Address)
	}
	for i, m := range c.nodes {
		m.moveTo(before[(i+1)%3], join)
		m.SetFlag("--moved", m.Address)
		m.boot()
	}
	c.awaitAddresses()
	third := token(t, c.endpoints())
	if first >= second || second >= third {
		t.Errorf("tokens %d, %d, %d", first, second, third)
	}
	for _, n := range c.nodes { // --moved is no longer needed
		n.Kill()
		n.Args = n.Args[:len(n.Args)-2]
		n.boot()
	}
	c.awaitAddresses()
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

// Members that advertise DNS names move without --moved, first one and then all three, while a lock
// is held.
func TestMovedWithNames(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 6)
	dir := t.TempDir()
	const all = "n1.lk:7600,n2.lk:7600,n3.lk:7600"
	at := map[string]int{"n1": 1, "n2": 2, "n3": 3}
	w.names(at)
	c := &cluster{t: t}
	for i, id := range []string{"n1", "n2", "n3"} {
		c.nodes = append(c.nodes, w.node(i+1, "--advertise", id+".lk:7600", "--join", all))
	}
	c.start()
	move := func(n *node, host int) {
		n.Kill()
		at[n.ID] = host
		w.names(at)
		n.Prefix = w.in(host)
		n.SetFlag("--listen", w.address(host)+":7600")
	}
	first := token(t, all, w.in(6)...)
	done := filepath.Join(dir, "done")
	held := startIn(t, w.in(6), "run", "--endpoints", all, "--ttl", "60s", "held", "--", "sh", "-c",
		"echo in; while ! test -e "+done+"; do sleep 0.1; done")
	held.awaitOutput(t, "in")
	move(c.nodes[0], 4)
	c.nodes[0].start()
	second := token(t, all, w.in(6)...)
	for i, host := range []int{5, 1, 2} {
		move(c.nodes[i], host)
	}
	c.start()
	third := token(t, all, w.in(6)...)
	if first >= second || second >= third {
		t.Errorf("tokens %d, %d, %d", first, second, third)
	}
	writeFile(t, done, "")
	held.assertExit(t, 0)
}

// names sets the addresses to which all hosts resolve ID.lk.
func (w *network) names(at map[string]int) {
	w.t.Helper()
	text := "127.0.0.1 localhost\n"
	for id, host := range at {
		text += fmt.Sprintf("%s %s.lk\n", w.address(host), id)
	}
	w.hostsFiles(text)
}

// hostsFiles writes /etc/hosts for all hosts.
func (w *network) hostsFiles(text string) { w.t.Helper(); w.etcFiles("hosts", text) }

// etcFiles writes a file in /etc for all hosts.
func (w *network) etcFiles(name, text string) {
	w.t.Helper()
	writeFile(w.t, filepath.Join(w.etc, name), text)
}

// startIn starts lockd behind a command prefix, which can select a host.
func startIn(t *testing.T, prefix []string, args ...string) *process {
	t.Helper()
	all := append(append(append([]string{}, prefix...), binary), args...)
	return start(t, exec.Command(all[0], all[1:]...))
}
