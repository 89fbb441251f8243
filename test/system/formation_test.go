//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// A network has a namespace for each host, and one bridge.
type network struct {
	t      *testing.T
	prefix string
	hosts  int
}

func newNetwork(t *testing.T, hosts int) *network {
	t.Helper()
	w := &network{t: t, prefix: fmt.Sprintf("lk%d", time.Now().UnixNano()%100000), hosts: hosts}
	bridge := w.prefix + "b"
	// The bridge has its own namespace, so the host's network is untouched.
	require.Command(t, "ip", "netns", "add", bridge)
	t.Cleanup(func() { require.Command(t, "ip", "netns", "del", bridge) })
	require.Command(t, "ip", "-n", bridge, "link", "add", "br0", "type", "bridge")
	require.Command(t, "ip", "-n", bridge, "link", "set", "br0", "up")
	for i := 1; i <= hosts; i++ {
		ns, outer := w.host(i), fmt.Sprintf("p%d", i)
		require.Command(t, "ip", "netns", "add", ns)
		t.Cleanup(func() { require.Command(t, "ip", "netns", "del", ns) })
		require.Command(t, "ip", "-n", ns, "link", "add", "eth0", "type", "veth", "peer", "name", outer, "netns", bridge)
		require.Command(t, "ip", "-n", bridge, "link", "set", outer, "master", "br0", "up")
		require.Command(t, "ip", "-n", ns, "addr", "add", w.address(i)+"/24", "dev", "eth0")
		require.Command(t, "ip", "-n", ns, "link", "set", "eth0", "up")
		require.Command(t, "ip", "-n", ns, "link", "set", "lo", "up")
	}
	return w
}

func (w *network) host(i int) string    { return fmt.Sprintf("%sh%d", w.prefix, i) }
func (w *network) address(i int) string { return fmt.Sprintf("10.77.0.%d", i) }

// in returns the prefix of a command that runs on host i.
func (w *network) in(i int) []string { return []string{"ip", "netns", "exec", w.host(i)} }

// partition drops all packets between the groups.
func (w *network) partition(groups ...[]int) {
	group := make(map[int]int)
	for g, hosts := range groups {
		for _, i := range hosts {
			group[i] = g
		}
	}
	for i := 1; i <= w.hosts; i++ {
		rules := "flush ruleset\ntable inet cut {\n chain in { type filter hook input priority 0;\n"
		for k := 1; k <= w.hosts; k++ {
			if group[i] != group[k] {
				rules += fmt.Sprintf("  ip saddr %s drop\n", w.address(k))
			}
		}
		w.rules(i, rules+" }\n}\n")
	}
}

func (w *network) heal() {
	for i := 1; i <= w.hosts; i++ {
		w.rules(i, "flush ruleset\n")
	}
}

func (w *network) rules(i int, text string) {
	w.t.Helper()
	args := append(w.in(i), "nft", "-f", "-")
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		w.t.Fatalf("nft: %v\n%s", err, out)
	}
}

// Four nodes, each expecting three, start in a partition with two different join lists. After it
// heals, they form one cluster with one leader.
func TestFormationInSplitViews(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 4)
	at := func(i int) string { return w.address(i) + ":7600" }
	views := map[int][]int{1: {1, 2, 3}, 2: {1, 2, 3}, 3: {2, 3, 4}, 4: {2, 3, 4}}
	w.partition([]int{1, 2}, []int{3, 4})
	var nodes []*node
	for i := 1; i <= 4; i++ {
		var joins []string
		for _, k := range views[i] {
			joins = append(joins, at(k))
		}
		n := w.node(i, "--join", strings.Join(joins, ","))
		nodes = append(nodes, n)
		n.boot()
	}
	ask := func(i int) (s status, err error) {
		args := append(w.in(i), binary, "status", "--json", "--endpoints", at(i))
		out, err := exec.Command("timeout", append([]string{"2"}, args...)...).Output()
		if err == nil {
			err = json.Unmarshal(out, &s)
		}
		return s, err
	}
	time.Sleep(5 * time.Second) // neither side of the partition has three nodes
	for i := 1; i <= 4; i++ {
		if s, err := ask(i); err == nil && s.ClusterID != "" {
			t.Errorf("n%d made a cluster of two: %+v", i, s)
		}
	}
	w.heal()
	members := func() (ids, leaders map[string]int) {
		ids, leaders = map[string]int{}, map[string]int{}
		for i := 1; i <= 4; i++ {
			if s, err := ask(i); err == nil && s.ClusterID != "" && s.Leader != "" {
				ids[s.ClusterID]++
				leaders[s.Leader]++
			}
		}
		return ids, leaders
	}
	var ids, leaders map[string]int
	require.Eventually(t, "three nodes are members and know one leader", func() bool { // two during an election
		ids, leaders = members()
		return len(ids) > 0 && largest(ids) >= 3 && (len(leaders) == 1 || len(ids) > 1)
	})
	if len(ids) != 1 || len(leaders) != 1 {
		t.Errorf("cluster ids %v, leaders %v", ids, leaders)
	}
	t.Logf("cluster ids %v, leaders %v", ids, leaders)
	for _, n := range nodes {
		t.Logf("%s: %s", n.id, tail(strings.TrimSpace(n.log.String()), 1))
	}
}

func largest(counts map[string]int) (largest int) {
	for _, n := range counts {
		largest = max(largest, n)
	}
	return largest
}

// A bootstrap node acknowledges nothing without its peers, because only its own disk would have the
// entry.
func TestBootstrapNodeAloneGrantsNothing(t *testing.T) {
	c := prepareCluster(t)
	c.bootAll()
	founder, others := c.nodes[0], c.nodes[1:]
	require.Eventually(t, "n1 bootstraps the cluster", func() bool {
		return founder.logged("bootstrapping a cluster") > 0
	})
	for _, n := range others {
		n.signal(syscall.SIGKILL)
	}
	for _, n := range others {
		n.kill()
	}
	early := c.run("--connect-timeout", "3s", "--wait", "3s", "early", "--", "true")
	if code := early.wait(t); code != 69 && code != 75 {
		t.Errorf("a run exits %d without a quorum", code)
	}
	for _, n := range others {
		n.boot()
	}
	c.run("early", "--", "true").assertExit(t, 0)
}

// node returns a node on a host that is not started. It expects a cluster of three.
func (w *network) node(host int, flags ...string) *node {
	key := filepath.Join(w.t.TempDir(), "key")
	writeFile(w.t, key, clusterKey+"\n")
	flags = append(flags, "--insecure", "--gossip-key-file", key, "--bootstrap-expect", "3")
	n := newNode(w.t, fmt.Sprint("n", host), w.address(host)+":7600", flags...)
	n.prefix = w.in(host)
	return n
}
