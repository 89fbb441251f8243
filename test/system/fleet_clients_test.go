//go:build root

package system

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi"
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
	command := append([]string{"cert", "client", "--name=worker", "--out", dir}, n.keyFlags(t, keys)...)
	_, err := lockd(t.Context(), command...)
	require.NoError(t, err)
}

// withFiles returns the node's address with the parameters of a Go client's URL.
func (n *keyedNode) withFiles(dir string) string {
	f := certdir.FilesIn(dir)
	return n.Address + "?" + url.Values{"ca": {f.CA}, "cert": {f.Cert}, "key": {f.Key}}.Encode()
}

// worker starts a client of one library with the files in a directory.
func (n *keyedNode) worker(t *testing.T, language, dir string) *clientdriver.Process {
	t.Helper()
	f, endpoint := certdir.FilesIn(dir), n.Address
	o := clientdriver.Options{Env: []string{"LOCKD_CA=" + f.CA, "LOCKD_CERT=" + f.Cert, "LOCKD_KEY=" + f.Key}}
	switch language {
	case "go":
		o.Command = []string{servers.GoDriver(t)}
		endpoint = n.withFiles(dir)
	case "python":
		o.Command = strings.Fields(debianPython + "../../clients/python/tests/driver.py")
	default:
		o.Command = []string{"node", "../../clients/javascript/test/driver.js"}
	}
	p, err := clientdriver.Start(o)
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	_, err = p.Connect(t.Context(), []string{endpoint}, 10*time.Minute)
	require.NoError(t, err)
	return p
}

// goError returns the first error of Go's library that names a cause. Go keeps dialing until its
// context ends, and then reports what it has learned.
func (n *keyedNode) goError(t *testing.T, dir, cause string) error {
	t.Helper()
	client, err := lockapi.Open(t.Context(), "lockd://"+n.withFiles(dir), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	kit.WaitFor(t, "Go names the cause", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err = client.Mutex("go").Acquire(ctx)
		return strings.Contains(fmt.Sprint(err), cause)
	})
	return err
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
	workers := make(map[string]*clientdriver.Process)
	held := make(map[string]*clientdriver.Grant)
	for _, language := range []string{"go", "python", "javascript"} {
		workers[language] = n.worker(t, language, files)
		var err error
		held[language], err = workers[language].Acquire(t.Context(), acquireOf(language))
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
	past := pki.Period{From: time.Now().Add(-2 * time.Hour), Until: time.Now().Add(-time.Hour)}
	for name, c := range map[string]struct {
		issuer, trusted string
		valid           pki.Period
		cause, logged   string
	}{
		"expired":             {"b", "b", past, "expired", "expired"},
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
			check := func(client string, err error) {
				assert.ErrorContains(t, err, c.cause, client)
				assert.ErrorContains(t, err, "lockd cert", client)
			}
			_, err = lockd(t.Context(), "status", "--endpoints", n.Address, "--ca", f.CA, "--cert", f.Cert, "--key", f.Key)
			check("lockd", err)
			check("go", n.goError(t, files, c.cause))
			for _, language := range []string{"python", "javascript"} {
				_, err = n.worker(t, language, files).Acquire(t.Context(), acquireOf(language))
				check(language, err)
			}
		})
	}
}
