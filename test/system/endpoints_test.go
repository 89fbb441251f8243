//go:build root

package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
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
