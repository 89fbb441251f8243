//go:build external

package dashboard

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// reassurance matches what only a current page may say.
const reassurance = `\bLive\b|\bFree\b|No locks|No holders|No waiters|No jobs|No session|No client|No recent|none needs|` +
	`\bok\b|nodes alive|\bDown\b`

// doubts waits for the banner, and checks that the rest of the page agrees with it.
func (b *browser) doubts(age string) {
	b.t.Helper()
	b.shows("#outdated", age)
	assert.NotRegexp(b.t, reassurance, b.text("body"))
	assert.False(b.t, ask[bool](b, `[...document.querySelectorAll('td button')].some((e) => e.checkVisibility())`),
		"the page offers an action")
}

// recovers waits until the page is live, and checks that it then has nothing left of the outage.
func (b *browser) recovers() {
	b.t.Helper()
	b.until("life", `document.querySelector('#connection').innerText === 'Live' && (window.seen = document.body.innerText)`)
	assert.NotRegexp(b.t, `no quorum|Not up to date`, ask[string](b, "window.seen"))
}

func (c *testCluster) runJob(client *lockapi.Client, name, host string, result error) {
	c.t.Helper()
	spec := job.Spec{Process: &job.Process{Host: host}}
	grant, err := client.Job(name, spec).Start(c.t.Context(), lockapi.StartOptions{})
	require.NoError(c.t, err)
	require.NoError(c.t, grant.Finish(c.t.Context(), job.EndOf(result)))
}

func get(t *testing.T, n *launcher.Node, path string) string {
	body, err := launcher.Get(t.Context(), "http://"+n.Address+path)
	require.NoError(t, err)
	return string(body)
}

func top(t *testing.T, n *launcher.Node) string {
	out, err := exec.Command(servers.Program(t), "top", "--endpoints", n.Address).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestRestartedNode(t *testing.T) {
	nodes := servers.StartLockd(t, 3).Nodes
	t.Cleanup(nodes.Kill) // also the restarted processes
	c := &testCluster{t: t, endpoints: nodes.Addresses()}
	c.hold(c.client("anna"), "deploy")
	b := open(t)
	b.look(1280, "light")
	b.visit(c.url() + "/ui#lock=deploy")
	b.shows("#lock tbody small", "since")
	const start = `fetch('v1/overview?lock=deploy').then((r) => r.json()).then((p) => p.chosen.holders[0].start.unix_ms)`
	before := ask[float64](b, start)

	nodes.Kill()
	b.doubts("n1 does not respond")
	b.run(`location.hash = 'lock=other'`)
	b.shows("#lock-title", "other")
	assert.NotContains(t, b.text("#lock"), "anna", "the panel shows the former lock")

	require.NoError(t, nodes[0].Start())
	b.shows("#outdated", "No quorum has confirmed its data since it started")
	b.run(`location.hash = 'lock=deploy'`)
	b.shows("#lock .facts", "Unknown: the data")
	b.shows("#findings", "first ask n2, n3")
	b.doubts(nodes[1].Address)
	b.screenshot("restarted")
	b.click("#to-jobs")
	b.shows("#jobs", "Unknown")
	b.doubts("since it started")
	assert.Contains(t, get(t, nodes[0], "/v1/overview?lock=deploy"), `"unconfirmed":{"age_ms":null}`)
	metrics := get(t, nodes[0], "/metrics")
	assert.Contains(t, metrics, "\nlockd_state_confirmed 0\n")
	assert.NotContains(t, metrics, "\nlockd_grants ")
	assert.Regexp(t, `^n1 is not up to date.*--endpoints `+nodes[1].Address, top(t, nodes[0]))

	b.run(`location.hash = 'lock=deploy'`)
	require.NoError(t, nodes[1].Start())
	b.recovers()
	b.shows("#lock tbody", "anna")
	b.screenshot("restarted-recovered")
	assert.InDelta(t, before, ask[float64](b, start), 2000, "the outage has moved the start of the hold")
}

func TestPartitionedNode(t *testing.T) {
	nodes, isolate := startWithProxies(t)
	majority := &testCluster{t: t, endpoints: nodes.Addresses()[1:], parameters: "?endpoints-only=true"}
	anna := majority.client("anna")
	grant := majority.hold(anna, "deploy")
	majority.runJob(anna, "backup", "web1", nil)
	b := open(t)
	b.look(1280, "light")
	b.visit("http://" + nodes[0].Address + "/ui#lock=deploy")
	b.shows("#lock tbody", "anna")
	b.recovers()

	isolate(true)
	require.NoError(t, grant.Release(t.Context()))
	majority.hold(majority.client("ben"), "deploy")
	b.shows("#findings", "first ask n2, n3 directly")
	b.doubts("This data is up to")
	assert.Contains(t, b.text("#lock"), "Last known holders")
	assert.NotContains(t, b.text("#findings"), "restart")
	b.screenshot("cut-off")
	b.look(390, "dark")
	b.screenshot("cut-off-phone")
	t.Run("accessible", func(t *testing.T) { checkAccessible(t, b, `!document.querySelector('#outdated').hidden`, "") })
	b.click("#to-jobs")
	b.shows("#jobs", "1 job last known")
	b.doubts("This data is up to")
	b.screenshot("cut-off-jobs")
	assert.Regexp(t, `"unconfirmed":\{"age_ms":\d+\}`, get(t, nodes[0], "/v1/overview"))
	assert.Contains(t, get(t, nodes[1], "/metrics"), "\nlockd_state_confirmed 1\n")

	b.run(`location.hash = 'lock=deploy'`)
	isolate(false)
	b.recovers()
	b.shows("#lock tbody", "ben")
}

// startWithProxies starts three nodes that reach each other through proxies. isolate cuts the first
// node's connections to and from the others, or restores them.
func startWithProxies(t *testing.T) (nodes launcher.Cluster, isolate func(bool)) {
	nodes = servers.NewCluster(t, 3)
	var isolated atomic.Bool
	var proxies []*tcpproxy.Proxy
	var addresses []string
	for i, n := range nodes {
		p := servers.Proxy(t, func(c *tcpproxy.Conn) {
			if !isolated.Load() || i > 0 && !isFrom(nodes[0].Latest().PID(), c.Client) {
				c.Forward(n.Address, nil)
			}
		})
		n.SetFlag("--advertise", p.Address())
		proxies, addresses = append(proxies, p), append(addresses, p.Address())
	}
	for _, n := range nodes {
		n.SetFlag("--join", strings.Join(addresses, ","))
	}
	servers.StartNodes(t, nodes)
	return nodes, func(on bool) {
		isolated.Store(on)
		for _, p := range proxies {
			p.Reset()
		}
	}
}

// isFrom reports whether a process has the other end of a loopback connection. The kernel's table
// can skip rows while it changes, so a connection that is not found counts as the process's.
func isFrom(pid int, conn net.Conn) bool {
	table, _ := os.ReadFile("/proc/net/tcp")
	row := regexp.MustCompile(fmt.Sprintf(`:%04X \w+:%04X(?: +\S+){6} +(\d+)`,
		conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port)).FindSubmatch(table)
	if row == nil {
		return true
	}
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, path := range descriptors {
		if target, _ := os.Readlink(path); target == fmt.Sprintf("socket:[%s]", row[1]) {
			return true
		}
	}
	return false
}

func TestFrozenLeader(t *testing.T) {
	cluster := servers.StartLockd(t, 3)
	follower, leader := cluster.Roles(t)
	c := &testCluster{t: t, endpoints: []string{follower.Address}}
	grant := c.hold(c.client("anna"), "deploy")
	b := open(t)
	b.look(1280, "light")
	b.visit("http://" + leader.Address + "/ui#lock=deploy")
	b.shows("#lock tbody", "anna")
	b.recovers()

	require.NoError(t, leader.Pause())
	b.doubts(leader.ID + " does not respond")
	assert.Equal(t, "No response", b.text("#connection"), "the page has waited for its connection to time out")
	held := b.text("#lock tbody")
	require.NoError(t, grant.Release(t.Context()))
	c.hold(c.client("ben"), "deploy")
	b.until("a greater age", `/This data is (\d\d+|[6-9]) s old/.test(document.querySelector('#outdated').innerText)`)
	assert.Equal(t, held, b.text("#lock tbody"), "the hold's age still counts")
	b.screenshot("frozen")

	b.run(`new MutationObserver(() => {
		window.fooled ||= document.body.dataset.state === 'live'
			&& document.querySelector('#lock tbody').innerText.includes('anna');
	}).observe(document.body, {attributes: true})`)
	leader.Signal(syscall.SIGCONT)
	b.recovers()
	b.shows("#lock tbody", "ben")
	assert.False(t, ask[bool](b, `Boolean(window.fooled)`), "the former holder was shown as current")
}

// An idle stream has no pages, and its heartbeats must keep the page live.
func TestIdleNodeStaysLive(t *testing.T) {
	b := open(t)
	b.visit(start(t, 1).url() + "/ui")
	b.recovers()
	time.Sleep(5 * time.Second)
	b.recovers()
	b.shows("#locks", "No locks are held.")
}
