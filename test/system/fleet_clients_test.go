//go:build root

package system

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/plumbing/certdir"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A keyedNode is a cluster of one node with a fleet key. Each key repeats one letter.
type keyedNode struct {
	*launcher.Node
	process *servers.Process
	dir     string
}

func newKeyedNode(t *testing.T) *keyedNode {
	return &keyedNode{Node: servers.NewCluster(t, 1)[0], dir: t.TempDir()}
}

// keyFlags returns the flags for a key and, if there is a second letter, another key.
func (n *keyedNode) keyFlags(t *testing.T, keys string) (flags []string) {
	for i, letter := range keys {
		file := filepath.Join(n.dir, string(letter))
		writeFile(t, file, strings.Repeat(string(letter), 32))
		flags = append(flags, []string{"--fleet-key-file", "--fleet-other-key-file"}[i], file)
	}
	return flags
}

func (n *keyedNode) restart(t *testing.T, keys string) {
	t.Helper()
	n.Kill()
	require.NoError(t, n.Start(n.keyFlags(t, keys)...))
	n.process = &servers.Process{Process: n.Latest()}
	t.Cleanup(n.process.Kill)
	n.process.AwaitReady(t)
}

func (n *keyedNode) issue(t *testing.T, keys, dir string) {
	t.Helper()
	_, err := lockd(t.Context(), append([]string{"cert", "client", "--name=worker", "--out", dir}, n.keyFlags(t, keys)...)...)
	require.NoError(t, err)
}

// workers starts a client of each library with the files in a directory.
func (n *keyedNode) workers(t *testing.T, dir string) map[string]*clientdriver.Process {
	t.Helper()
	f := certdir.FilesIn(dir)
	all := make(map[string]*clientdriver.Process)
	for language, command := range map[string]string{
		"go":         servers.GoDriver(t),
		"python":     debianPython + "../../clients/python/tests/driver.py",
		"javascript": "node ../../clients/javascript/test/driver.js",
	} {
		p, err := clientdriver.Start(clientdriver.Options{
			Command: strings.Fields(command), Env: []string{"LOCKD_CA=" + f.CA, "LOCKD_CERT=" + f.Cert, "LOCKD_KEY=" + f.Key},
		})
		require.NoError(t, err)
		t.Cleanup(p.Kill)
		endpoint := n.Address
		if language == "go" {
			endpoint += fmt.Sprintf("?ca=%s&cert=%s&key=%s", f.CA, f.Cert, f.Key)
		}
		_, err = p.Connect(t.Context(), []string{endpoint}, 10*time.Minute)
		require.NoError(t, err)
		all[language] = p
	}
	return all
}

// curl asks the node for its metrics, under a name that the node has never heard of.
func (n *keyedNode) curl(dir string) error {
	f := certdir.FilesIn(dir)
	_, port, _ := net.SplitHostPort(n.Address)
	return exec.Command("curl", "--fail", "--noproxy", "*", "--cacert", f.CA, "--cert", f.Cert, "--key", f.Key,
		"--connect-to", "::"+n.Address, "https://billing.example:"+port+"/metrics").Run()
}

func acquireOf(name string) clientdriver.Request {
	return clientdriver.Request{Locks: []clientdriver.Lock{{Name: name}}, WaitMillis: clientdriver.Forever}
}

// Workers keep running while their files are replaced, with the keys just as step 1 has them.
func TestWorkersKeepLocksThroughAKeyRotation(t *testing.T) {
	t.Parallel()
	n, files := newKeyedNode(t), t.TempDir()
	n.restart(t, "a")
	n.issue(t, "a", files)
	workers := n.workers(t, files)
	held := make(map[string]*clientdriver.Grant)
	for language, p := range workers {
		var err error
		held[language], err = p.Acquire(t.Context(), acquireOf(language))
		require.NoError(t, err, language)
	}
	for _, keys := range []string{"ab", "ba", "b"} {
		n.restart(t, keys)
		for language, p := range workers { // it has reconnected
			_, err := p.Acquire(t.Context(), acquireOf(language+keys))
			require.NoError(t, err, "%s, with the keys %s", language, keys)
		}
		require.NoError(t, n.curl(files), "with the keys %s", keys)
		if keys == "ab" {
			n.issue(t, keys, files)
		}
	}
	for language, grant := range held {
		wasHeld, err := grant.Release(t.Context())
		require.NoError(t, err, language)
		assert.True(t, wasHeld, "%s has lost its lock", language)
	}
}

func TestRefusedWorkersLearnTheRemedy(t *testing.T) {
	t.Parallel()
	const retired = "retired fleet key"
	now := time.Now()
	for name, c := range map[string]struct {
		issuer, trusted string
		valid           pki.Period
		cause, logged   string
	}{
		"expired":             {"b", "b", pki.Period{From: now.Add(-2 * time.Hour), Until: now.Add(-time.Hour)}, "expired", "expired"},
		"retired":             {"a", "a", pki.Days(1), retired, "retired key"},
		"retired, new ca.pem": {"a", "b", pki.Days(1), retired, "retired key"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, files := newKeyedNode(t), t.TempDir()
			n.restart(t, "b")
			cas, err := pki.FleetCAs("", []byte(strings.Repeat(c.issuer, 32)), []byte(strings.Repeat(c.trusted, 32)))
			require.NoError(t, err)
			pair, err := cas[0].LimitedClient("worker", pki.RightsAcquire, c.valid)
			require.NoError(t, err)
			f, err := certdir.Save(files, pair, cas[1])
			require.NoError(t, err)

			require.Error(t, n.curl(files))
			kit.WaitFor(t, "the node logs why it refused curl", func() bool {
				return strings.Contains(n.process.Output(), c.logged)
			})
			errs := make(map[string]error)
			_, errs["lockd"] = lockd(t.Context(), "ls", "--endpoints", n.Address, "--ca", f.CA, "--cert", f.Cert, "--key", f.Key)
			for language, p := range n.workers(t, files) {
				_, errs[language] = p.Acquire(t.Context(), acquireOf(language))
			}
			for client, err := range errs {
				t.Log(client, err)
				assert.ErrorContains(t, err, c.cause, client)
				assert.ErrorContains(t, err, "lockd cert", client)
			}
		})
	}
}
