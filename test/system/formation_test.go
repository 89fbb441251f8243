//go:build root

package system

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// A network has hosts that are numbered from 1.
type network struct {
	*netns.Network
	t   *testing.T
	etc string // a directory whose files replace those in /etc, on all hosts
}

func newNetwork(t *testing.T, hosts int) *network {
	t.Helper()
	n, err := netns.NewNetwork(hosts)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	return &network{Network: n, t: t, etc: t.TempDir()}
}

func (w *network) host(i int) *netns.Host { return w.Hosts[i-1] }
func (w *network) address(i int) string   { return w.host(i).Address.String() }

// in returns the prefix of a command that runs on host i, with its own view of /etc.
func (w *network) in(i int) []string {
	const script = `for f in $(ls "$0"); do mount --bind "$0/$f" "/etc/$f"; done; exec "$@"`
	return w.host(i).Command("unshare", "--mount", "sh", "-ec", script, w.etc)
}

// partition drops all packets between some hosts and the rest.
func (w *network) partition(side ...*netns.Host) (heal func()) {
	return w.AddRule(func(p netns.Packet) netns.Action {
		return netns.Action{Drop: slices.Contains(side, p.From) != slices.Contains(side, p.To)}
	})
}

// rules loads nftables rules on a host.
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
	heal := w.partition(w.host(1), w.host(2))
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
	heal()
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
	kit.WaitFor(t, "three nodes are members and know one leader", func() bool { // two during an election
		ids, leaders = members()
		return len(ids) > 0 && largest(ids) >= 3 && (len(leaders) == 1 || len(ids) > 1)
	})
	if len(ids) != 1 || len(leaders) != 1 {
		t.Errorf("cluster ids %v, leaders %v", ids, leaders)
	}
	t.Logf("cluster ids %v, leaders %v", ids, leaders)
	for _, n := range nodes {
		t.Logf("%s: %s", n.ID, tail(strings.TrimSpace(n.Stderr.String()), 1))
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
	t.Parallel()
	c := prepareCluster(t)
	c.bootAll()
	founder, others := c.nodes[0], c.nodes[1:]
	kit.WaitFor(t, "n1 bootstraps the cluster", func() bool {
		return founder.logged("bootstrapping a cluster") > 0
	})
	for _, n := range others {
		n.Signal(syscall.SIGKILL)
	}
	for _, n := range others {
		n.Kill()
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
	flags = append(flags, "--insecure", "--cluster-key-file", key, "--bootstrap-expect", "3")
	n := newNode(w.t, fmt.Sprint("n", host), w.address(host)+":7600", flags...)
	n.Prefix = w.in(host)
	return n
}
