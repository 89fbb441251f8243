//go:build root

package system

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Pods change addresses: all together, then by swapping them, even while DNS still has the old
// ones, and then one at a time. They remain one cluster, and a client holds its lock throughout.
func TestPodsWithOtherAddresses(t *testing.T) {
	t.Parallel()
	began := time.Now()
	p := startPods(t)
	p.granted("a new cluster", began)
	done := filepath.Join(t.TempDir(), "done")
	if answer := p.curl("lockd.lockd", "/v1/status"); !strings.Contains(answer, "lockd-1") {
		t.Errorf("HTTP with the name of the service: %q", answer)
	}
	held := p.client("run", "--ttl", "120s", "held", "--", "sh", "-c", "echo in; while ! test -e "+done+
		"; do sleep 0.1; done")
	held.awaitOutput(t, "in")
	before := p.state()
	unchanged := func(what string) {
		t.Helper()
		if after := p.state(); after != before {
			t.Errorf("%s:\n%s, before:\n%s", what, after, before)
		}
	}
	for _, c := range []struct {
		what  string
		hosts []int
		stale time.Duration // how long DNS has the old addresses
	}{
		{"all at new addresses", []int{4, 5, 6}, 0},
		{"each at the address of another, known after 5s", []int{5, 6, 4}, 5 * time.Second},
	} {
		p.all().Signal(syscall.SIGTERM)
		for _, n := range p.nodes {
			n.wait(t)
		}
		p.place(c.hosts...)
		p.bootAll()
		time.Sleep(c.stale)
		p.publish()
		p.granted(c.what, time.Now())
		unchanged(c.what)
	}
	vacant := 1
	for i := range 2 { // the second pod takes the address that the first has just left
		what := p.nodes[i].ID + " alone moves"
		began := time.Now()
		p.nodes[i].Signal(syscall.SIGTERM)
		p.granted(what, began)
		p.nodes[i].wait(t)
		p.hosts[i], vacant = vacant, p.hosts[i]
		p.place(p.hosts...)
		p.nodes[i].boot()
		p.publish()
		unchanged(what)
	}
	writeFile(t, done, "")
	held.assertExit(t, 0)
}

// A client outside the cluster cannot resolve the pod names to which nodes redirect it. It still
// gets locks from whichever node it reaches, through kubectl port-forward (the pod's loopback) or a
// load balancer. It also changes the membership as in docs/operate/kubernetes.md, replacing a node
// that lost its disk and adding two.
func TestPodsFromOutside(t *testing.T) {
	t.Parallel()
	p := startPods(t)
	// without its resolv.conf
	outside := func(host int) []string {
		return p.configured(p.w.host(host).Command())
	}
	for _, host := range p.hosts {
		began := time.Now()
		token(t, "127.0.0.1:7600", outside(host)...)
		t.Logf("by port-forward: a lock is granted after %v", time.Since(began).Round(10*time.Millisecond))
	}
	for range 3 {
		token(t, balancer+":7600", outside(clientHost)...)
	}
	change := func(args ...string) {
		t.Helper()
		c := startIn(t, outside(p.hosts[0]), append([]string{"members"}, append(args, "--endpoints", "127.0.0.1:7600")...)...)
		c.requireExit(t, 0)
	}
	lost := p.nodes[1]
	lost.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(p.dir, lost.ID)))
	p.place(1, 4, 3)
	lost.boot()
	p.publish()
	change("replace", lost.ID, lost.ID, lost.ID+podDomain+":7600")

	more := []*node{p.add(), p.add()}
	p.place(1, 4, 3, 5, 6)
	p.publish()
	for _, n := range more {
		n.boot()
	}
	for _, n := range more {
		change("add", n.ID, n.ID+podDomain+":7600")
	}
	t.Log(p.state())
}
