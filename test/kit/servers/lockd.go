//go:build unix

package servers

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// Lockd is a running lockd cluster.
type Lockd struct {
	*Cluster
	Binary string // path of lockd
}

// readyLine begins the line that a node prints once it has caught up with a leader.
const readyLine = "ready node="

// KeyFile writes a new cluster key, and returns its path. With a key of its own, a cluster ignores
// the nodes of other tests, even if they dial its ports.
func KeyFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(path, porttest.ClusterKey(), 0o600))
	return path
}

// NewCluster returns lockd nodes on loopback that are not started. They have their own ports,
// directories and cluster key.
func NewCluster(t *testing.T, size int, flags ...string) launcher.Cluster {
	t.Helper()
	flags = append([]string{"--cluster-key-file", KeyFile(t)}, flags...)
	return launcher.NewCluster(Program(t), t.TempDir(), porttest.Addresses(t, size), flags...)
}

// StartLockd starts a new cluster for the duration of the test, and waits until it is ready.
func StartLockd(t *testing.T, size int, flags ...string) *Lockd {
	t.Helper()
	return StartNodes(t, NewCluster(t, size, flags...))
}

// StartNodes is like StartLockd, for a result of NewCluster that the test has adjusted.
func StartNodes(t *testing.T, nodes launcher.Cluster) *Lockd {
	t.Helper()
	kind := Kind{
		Ready:  func(n *launcher.Node) bool { return strings.Contains(n.Latest().Stdout.String(), readyLine) },
		Leader: func(n *launcher.Node) string { return n.Status(t.Context()).Leader },
	}
	return &Lockd{Cluster: Start(t, kind, nodes...), Binary: Program(t)}
}

// Held returns the names of all locks.
func (c *Lockd) Held(t *testing.T) (names []string) {
	t.Helper()
	_, leader := c.Roles(t)
	out, err := exec.CommandContext(t.Context(), c.Binary, "ls", "--json", "--endpoints", leader.Address).Output()
	assert.NoError(t, err, "lockd ls")
	for line := range strings.Lines(string(out)) {
		var lock struct{ Name string }
		if err := json.Unmarshal([]byte(line), &lock); err != nil {
			t.Errorf("lockd ls: %v in %s", err, line)
		}
		names = append(names, lock.Name)
	}
	return names
}
