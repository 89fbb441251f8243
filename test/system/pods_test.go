//go:build root

package system

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

const (
	podDomain = ".lockd-nodes.lockd.svc"
	service   = "lockd:7600"
	balancer  = "10.78.0.200" // the address of the service
)

// pods are the nodes of a StatefulSet with a headless Service, in the namespace lockd. Unlike the
// chart's, their names resolve to addresses that change. Each pod has its own host.
type pods struct {
	*cluster
	w         *network
	setZone   func(*zone)
	authority *pki.CA
	files     certs.Files // the clients'
	dir       string      // holds the secret and each pod's disk
	hosts     []int
}

const (
	podHosts   = 6 // not all are in use
	dnsHost    = 7
	clientHost = 8
)

func startPods(t *testing.T) *pods {
	t.Helper()
	p := &pods{cluster: &cluster{t: t}, w: newNetwork(t, clientHost), authority: newCA(t), dir: t.TempDir()}
	p.setZone = p.w.serveNames(dnsHost, "lockd.svc.cluster.local svc.cluster.local cluster.local")
	kit.Run(t, "mkdir", filepath.Join(p.dir, "secret"))
	writeFile(t, filepath.Join(p.dir, "secret/key"), clusterKey)
	var config struct{ Data map[string]string }
	readManifest(t, "config.yaml", &config)
	writeFile(t, filepath.Join(p.dir, "policy.yaml"), config.Data["policy.yaml"])
	pair, err := p.authority.Client("admin@lockd.lockd", pki.Days(1))
	p.files = savePair(t, p.authority, pair, err)
	for range 3 {
		p.add()
	}
	p.place(1, 2, 3)
	p.bootAll()
	p.showLogsOnFailure()
	time.Sleep(2 * time.Second) // a pod's DNS name appears a while after it starts
	p.publish()
	return p
}

// add adds an unstarted pod without an address.
func (p *pods) add() *node {
	p.t.Helper()
	name := fmt.Sprintf("lockd-%d", len(p.nodes))
	pair, err := p.authority.Node(name, []string{name + podDomain, "lockd", "lockd.lockd", "127.0.0.1", balancer},
		pki.Days(1))
	f := savePair(p.t, p.authority, pair, err)
	for from, to := range map[string]string{f.CA: "ca.pem", f.Cert: name + ".pem", f.Key: name + "-key.pem"} {
		kit.Run(p.t, "cp", from, filepath.Join(p.dir, "secret", to))
	}
	secret := p.dir + "/secret/"
	n := &node{Node: &launcher.Node{ID: name, Program: binary}, t: p.t}
	n.Args = []string{
		"serve", "--node-id=" + name, "--listen=:7600", "--advertise=" + name + podDomain + ":7600",
		"--join=lockd-0.lockd-nodes:7600,lockd-1.lockd-nodes:7600,lockd-2.lockd-nodes:7600", "--bootstrap-expect=3",
		"--data-dir=" + p.dir + "/" + name + "/node", "--policy=" + p.dir + "/policy.yaml",
		"--cluster-key-file=" + secret + "key", "--tls-ca=" + secret + "ca.pem",
		"--tls-cert=" + secret + name + ".pem", "--tls-key=" + secret + name + "-key.pem",
	}
	p.nodes = append(p.nodes, n)
	return n
}

func readManifest(t *testing.T, name string, into any) {
	t.Helper()
	text, err := os.ReadFile("../../packaging/kubernetes/" + name)
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, into))
}

// place assigns the pods their addresses. All other addresses drop traffic.
func (p *pods) place(hosts ...int) {
	p.t.Helper()
	p.hosts = hosts
	for host := 1; host <= podHosts; host++ {
		rules := "flush ruleset\n"
		if i := slices.Index(hosts, host); i >= 0 {
			p.nodes[i].Prefix = p.w.in(host)
		} else {
			rules += "table inet gone {\n chain in { type filter hook input priority 0; policy drop;\n }\n}\n"
		}
		p.w.rules(host, rules)
	}
}

// publish updates the pods' DNS records and the service's backends, which are chosen at random, as
// by kube-proxy.
func (p *pods) publish() {
	p.t.Helper()
	names := zone{"lockd.lockd.svc.cluster.local": {balancer}}
	var to []string
	for i, host := range p.hosts {
		names[p.nodes[i].ID+podDomain+".cluster.local"] = []string{p.w.address(host)}
		to = append(to, fmt.Sprintf("%d : %s", i, p.w.address(host)))
	}
	p.setZone(&names)
	p.w.rules(clientHost,
		"flush ruleset\ntable ip service {\n chain out { type nat hook output priority -100;\n  ip daddr "+balancer+
			" tcp dport 7600 dnat to numgen random mod "+strconv.Itoa(len(to))+" map { "+strings.Join(to, ", ")+" }\n }\n}\n")
}

// configured extends a command prefix with a client's environment.
func (p *pods) configured(prefix []string) []string {
	return slices.Concat(prefix, []string{"env", "LOCKD_ENDPOINTS=" + service}, clientEnv(p.files))
}

// client runs a lockd command outside the pods, with the service as its endpoint.
func (p *pods) client(args ...string) *process {
	p.t.Helper()
	return startIn(p.t, p.configured(p.w.in(clientHost)), args...)
}

// curl returns a host's response to a client in another Kubernetes namespace.
func (p *pods) curl(host, path string) string {
	args := append(p.w.in(clientHost), "curl", "-s", "--cacert", p.files.CA, "--cert", p.files.Cert,
		"--key", p.files.Key)
	out, _ := exec.Command(args[0], append(args[1:], "https://"+host+":7600"+path)...).Output()
	return string(out)
}

// granted waits until a client gets a lock, and logs how long that took.
func (p *pods) granted(what string, since time.Time) {
	p.t.Helper()
	token(p.t, service, p.configured(p.w.in(clientHost))...)
	p.t.Logf("%s: a lock is granted after %v", what, time.Since(since).Round(10*time.Millisecond))
}

// state waits until all pods are ready, and returns the members, their names and the lock's holder.
func (p *pods) state() string {
	p.t.Helper()
	for _, n := range p.nodes {
		n.AwaitReady(p.t)
	}
	var s status
	poll(p.t, "all members are alive", func() bool {
		s = status{}
		look := p.client("status", "--json")
		return look.wait(p.t) == 0 && json.Unmarshal([]byte(look.Stdout.String()), &s) == nil &&
			len(s.Nodes) == len(p.nodes) && !slices.ContainsFunc(s.Nodes, func(n member) bool { return !n.Alive })
	})
	for _, n := range p.nodes {
		poll(p.t, "gossip knows all pods", func() bool {
			return strings.Contains(p.curl(n.ID+podDomain, "/metrics"), fmt.Sprintf("\nlockd_gossip_members %d\n", len(p.nodes)))
		})
	}
	var lock lockState
	look := p.client("show", "held", "--json")
	if code := look.wait(p.t); code != 0 || json.Unmarshal([]byte(look.Stdout.String()), &lock) != nil {
		p.t.Fatalf("show exits %d: %s", code, look.Stderr.String())
	}
	return fmt.Sprintf("cluster %s, members %v, held by %v", s.ClusterID, s.Nodes, lock.Holders)
}
