//go:build root

package system

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
)

// A secureCluster is a cluster with TLS, and the CA for its nodes and clients.
type secureCluster struct {
	*cluster
	authority *pki.CA
	key       string // cluster key file
	files     map[string]certs.Files
	client    certs.Files
}

const clusterKey = "0123456789abcdef0123456789abcdef"

func tlsArgs(f certs.Files) []string {
	return []string{"--tls-ca", f.CA, "--tls-cert", f.Cert, "--tls-key", f.Key}
}

func clientArgs(f certs.Files) []string {
	return []string{"--ca", f.CA, "--cert", f.Cert, "--key", f.Key}
}

func clientEnv(f certs.Files) []string {
	return []string{"LOCKD_CA=" + f.CA, "LOCKD_CERT=" + f.Cert, "LOCKD_KEY=" + f.Key}
}

// startSecureCluster starts three nodes with TLS.
func startSecureCluster(t *testing.T) *secureCluster {
	t.Helper()
	c := &secureCluster{authority: newCA(t), key: filepath.Join(t.TempDir(), "key"), files: map[string]certs.Files{}}
	writeFile(t, c.key, clusterKey)
	c.cluster = prepareCluster(t, "--cluster-key-file", c.key)
	for _, n := range c.nodes {
		c.files[n.ID] = c.issueNode(t, c.authority, n.ID, pki.Days(1))
		n.Args = append(n.Args, tlsArgs(c.files[n.ID])...)
	}
	c.client = c.issueClient(t, c.authority, pki.Days(1))
	for _, n := range c.nodes {
		n.Get = func(ctx context.Context, path string) ([]byte, error) {
			return exec.CommandContext(ctx, "curl", "-sf", "--cacert", c.client.CA, "--cert", c.client.Cert,
				"--key", c.client.Key, "https://"+n.Address+path).Output()
		}
	}
	c.start()
	return c
}

func newCA(t *testing.T) *pki.CA {
	t.Helper()
	a, err := pki.NewCA(pki.Days(9))
	require.NoError(t, err)
	return a
}

func (*secureCluster) issueNode(t *testing.T, by *pki.CA, id string, valid pki.Period) certs.Files {
	t.Helper()
	p, err := by.Node(id, []string{"127.0.0.1"}, valid)
	return savePair(t, by, p, err)
}

func (*secureCluster) issueClient(t *testing.T, by *pki.CA, valid pki.Period) certs.Files {
	t.Helper()
	p, err := by.Client("client", valid)
	return savePair(t, by, p, err)
}

func savePair(t *testing.T, by *pki.CA, p pki.Pair, err error) certs.Files {
	t.Helper()
	require.NoError(t, err)
	f, err := certdir.Save(filepath.Join(t.TempDir(), "files"), p, by)
	require.NoError(t, err)
	return f
}

var (
	expired  = pki.Period{From: time.Now().AddDate(0, 0, -2), Until: time.Now().AddDate(0, 0, -1)}
	notValid = pki.Period{From: time.Now().AddDate(0, 0, 1), Until: time.Now().AddDate(0, 0, 2)}
)

// A node cannot join a TLS cluster without the right certificate and the cluster key. If it can
// detect the problem itself, it does not start; otherwise the members reject it. Either way it logs
// the cause.
func TestTLSRefusesNodes(t *testing.T) {
	t.Parallel()
	c := startSecureCluster(t)
	another := newCA(t)
	right := c.issueNode(t, c.authority, "n4", pki.Days(1))
	foreign := c.issueNode(t, another, "n4", pki.Days(1))
	wrongKey := filepath.Join(t.TempDir(), "key")
	writeFile(t, wrongKey, "another key of enough bytes 0123")
	rows := []struct {
		what   string
		flags  []string
		starts bool
		says   string
	}{
		{"a client's certificate", tlsArgs(c.client), false, "not for a node"},
		{"the certificate of another node", tlsArgs(c.files["n1"]), false, "for node n1, not for node n4"},
		{"expired", tlsArgs(c.issueNode(t, c.authority, "n4", expired)), false, "has expired"},
		{"not valid yet", tlsArgs(c.issueNode(t, c.authority, "n4", notValid)), false, "not valid before"},
		{"another name", append(tlsArgs(right), "--advertise", "n4.example:7600"), false, "n4.example"},
		{"another CA's certificate", tlsArgs(certs.Files{CA: right.CA, Cert: foreign.Cert, Key: foreign.Key}), false,
			"not signed by"},
		{"another CA", tlsArgs(foreign), true, "unknown authority"},
		{"another CA, which it does not check", tlsArgs(certs.Files{
			CA: bothCAs(t, c.authority, another), Cert: foreign.Cert, Key: foreign.Key,
		}), true, "unknown certificate authority"},
		{"plain text", nil, true, "the peer requires TLS"},
		{"another cluster key", append(tlsArgs(right), "--cluster-key-file", wrongKey), true, "different cluster key"},
		{"all is right", tlsArgs(right), true, "is in cluster"},
	}
	var all []*process // run concurrently, because they mostly wait
	for _, row := range rows {
		args := append([]string{"serve", "--node-id", "n4", "--data-dir", filepath.Join(t.TempDir(), "n4"), "--listen",
			"127.0.0.1:0",
			"--join", c.endpoints(), "--cluster-key-file", c.key}, row.flags...)
		all = append(all, start(t, exec.Command(binary, args...)))
	}
	for i, row := range rows {
		t.Run(row.what, func(t *testing.T) {
			fourth := all[i]
			if !row.starts {
				fourth.assertExit(t, 64)
			}
			kit.WaitFor(t, "it says "+row.says, func() bool { return strings.Contains(fourth.Stderr.String(), row.says) })
			s := statusOf(t, c.endpoints(), clientArgs(c.client)...)
			if len(s.Nodes) != 3 {
				t.Errorf("got %v; want three nodes", s.Nodes)
			}
		})
	}
}

// bothCAs returns a file that contains both CAs.
func bothCAs(t *testing.T, a, b *pki.CA) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "ca.pem")
	writeFile(t, file, string(a.Cert)+string(b.Cert))
	return file
}

// Clients of every protocol can connect with the cluster's CA. Misconfigured clients get an error
// that names the problem.
func TestTLSClients(t *testing.T) {
	t.Parallel()
	c := startSecureCluster(t)
	another := newCA(t)
	foreign := c.issueClient(t, another, pki.Days(1))
	at := c.nodes[1].Address
	host, port, _ := strings.Cut(at, ":")
	status := []string{binary, "status", "--endpoints", at}
	lockd := func(more ...string) []string { return append(append([]string{}, status...), more...) }
	old, early := c.issueClient(t, c.authority, expired), c.issueClient(t, c.authority, notValid)
	curl := []string{"curl", "-sS", "--cacert", c.client.CA, "https://" + at + "/v1/status"}
	redis := []string{"redis-cli", "--tls", "--cacert", c.client.CA, "-h", host, "-p", port}
	etcdctl := installed.AnyEtcd("etcdctl")
	certificate := []string{"--cert", c.client.Cert, "--key", c.client.Key}
	for _, row := range []struct {
		what    string
		command []string
		says    string
		fails   bool
	}{
		{"lockd with a certificate in the environment", lockd(), "leader", false},
		{"lockd with a certificate", lockd(clientArgs(c.client)...), "leader", false},
		{"lockd with a URL", []string{binary, "status", "--backend", "lockd://" + at + "?ca=" + c.client.CA + "&cert=" +
			c.client.Cert + "&key=" + c.client.Key}, "leader", false},
		{"curl", slices.Concat(curl, certificate), `"leader"`, false},
		{"redis-cli", slices.Concat(redis, certificate, []string{"set", "r", "1", "nx", "px", "60000"}), "OK", false},
		{"etcdctl", []string{etcdctl, "--cacert", c.client.CA, "--cert", c.client.Cert, "--key", c.client.Key,
			"--endpoints", "https://" + at, "lease", "grant", "60"}, "granted", false},

		{"lockd without a certificate", append([]string{"env", "-u", "LOCKD_CERT", "-u", "LOCKD_KEY"}, status...),
			"give an auth token or a certificate", true},
		{"curl without a certificate", curl, "give an auth token or a certificate", false},
		{"redis-cli without a certificate", append(redis, "ping"), "NOAUTH", false},
		{"lockd in plaintext", append([]string{"env", "-u", "LOCKD_CA", "-u", "LOCKD_CERT", "-u", "LOCKD_KEY"}, status...),
			"this port needs TLS", true},
		{"curl in plaintext", []string{"curl", "-sS", "http://" + at + "/v1/status"}, "this port needs TLS", false},
		{"redis-cli in plaintext", []string{"redis-cli", "-h", host, "-p", port, "ping"}, "this port needs TLS", false},
		{"etcdctl in plaintext", []string{etcdctl, "--endpoints", "http://" + at, "lease", "grant", "60"},
			"this port needs TLS", true},
		{"another CA's certificate", lockd("--cert", foreign.Cert, "--key", foreign.Key), "does not trust the CA", true},
		{"another CA", lockd("--ca", foreign.CA), "unknown authority", true},
		{"expired", lockd(clientArgs(old)...), "has expired", true},
		{"not valid yet", lockd(clientArgs(early)...), "not valid yet", true},
		{"another name", []string{binary, "status", "--endpoints", "localhost:" + port}, "localhost", true},
		{"a mismatched key", lockd("--cert", c.client.Cert, "--key", foreign.Key), "does not match", true},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		cmd := exec.CommandContext(ctx, row.command[0], row.command[1:]...)
		cmd.Env = slices.Concat(cmd.Environ(), clientEnv(c.client), []string{"ETCDCTL_API=3"})
		out, err := cmd.CombinedOutput()
		cancel()
		if !strings.Contains(string(out), row.says) || (err != nil) != row.fails {
			t.Errorf("%s: got %v\n%s\nwant %q, and failure: %t", row.what, err, out, row.says, row.fails)
		}
	}
}
