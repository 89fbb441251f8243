//go:build root

package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// startSingleNode starts a single-node cluster and waits until it is ready.
func startSingleNode(t *testing.T, address string, flags ...string) *node {
	t.Helper()
	n := newNode(t, "n1", address, append(flags, "--bootstrap-expect", "1", "--heartbeat-timeout", "200ms")...)
	n.start()
	return n
}

// Clients are given the endpoints of three separate clusters. None gets a lock, and each reports
// which endpoint belongs to which cluster.
func TestEndpointsOfSeveralClusters(t *testing.T) {
	c := &cluster{t: t}
	var ids []string
	for range 3 {
		n := startSingleNode(t, porttest.Address(t))
		s := statusOf(t, n.Address)
		c.nodes, ids = append(c.nodes, n), append(ids, s.ClusterID)
	}
	inside := filepath.Join(t.TempDir(), "inside")
	for range roundsAsked(t, kit.Size(3, 1)) {
		var clients []*process
		for range 3 {
			rand.Shuffle(3, func(i, k int) { c.nodes[i], c.nodes[k] = c.nodes[k], c.nodes[i] })
			clients = append(clients, c.run("x", "--", "sh", "-c", "echo in >> "+inside+"; sleep 1"))
		}
		for _, p := range clients {
			p.assertExit(t, 64)
			for _, id := range ids {
				if !strings.Contains(p.Stderr.String(), id) {
					t.Errorf("does not name cluster %s: %s", id, p.Stderr.String())
				}
			}
		}
		if text, err := os.ReadFile(inside); err == nil {
			t.Fatalf("a client held the lock: %q", text)
		}
	}
	for _, look := range [][]string{{"status"}, {"ls"}, {"show", "x"}, {"members"}} {
		p := startIn(t, nil, append(look, "--endpoints", c.endpoints())...)
		if code := p.wait(t); code != 64 || !strings.Contains(p.Stderr.String(), ids[0]) {
			t.Errorf("%v exits %d: %s", look, code, p.Stderr.String())
		}
	}
}

// A name has several addresses, and the first does not respond. Clients fall back to another.
func TestNameWithAnUnresponsiveAddress(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 5)
	// Hosts 1 to 3 are the cluster, 4 drops all packets, and 5 has the clients.
	several := "127.0.0.1 localhost\n"
	for _, i := range []int{1, 2, 3} {
		several += w.address(i) + " several.lk\n"
	}
	w.hostsFiles(several)
	w.rules(4, "table inet silent {\n chain in { type filter hook input priority 0; policy drop;\n }\n}\n")
	c := &cluster{t: t}
	for i := 1; i <= 3; i++ {
		c.nodes = append(c.nodes, w.node(i, "--join", "several.lk:7600"))
	}
	c.start()
	w.hostsFiles(w.address(4) + " several.lk\n" + several) // only now, since it would prevent the bootstrap
	first := token(t, "several.lk:7600", w.in(5)...)
	c.nodes[0].stop(t) // the second address, and perhaps the leader
	second := token(t, "several.lk:7600", w.in(5)...)
	p := startIn(t, w.in(5), "status", "--endpoints", "several.lk:7600")
	p.assertExit(t, 0)
	if first >= second {
		t.Errorf("tokens %d and %d", first, second)
	}
	c.nodes[0].Signal(syscall.SIGCONT)
}

// Endpoint lists can contain IPv6 addresses, or a mix of IPv4 and IPv6.
func TestEndpointsOfIPv6(t *testing.T) {
	t.Parallel()
	port := []int{porttest.Port(t), porttest.Port(t)}
	n := startSingleNode(t, fmt.Sprintf("[::1]:%d", port[0]))
	for _, endpoints := range []string{
		n.Address, n.Address + "," + fmt.Sprintf("[::1]:%d", port[1]), fmt.Sprintf("127.0.0.1:%d,", port[1]) + n.Address,
	} {
		token(t, endpoints)
		p := startIn(t, nil, "run", "--backend", "lockd://"+endpoints, "y", "--", "true")
		p.assertExit(t, 0)
		look := exec.Command(binary, "ls")
		look.Env = append(os.Environ(), "LOCKD_ENDPOINTS="+endpoints)
		p = start(t, look)
		p.assertExit(t, 0)
	}
}
