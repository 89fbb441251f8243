//go:build unix

package servers

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/porttest"
)

// Lockd is a three-node lockd cluster.
type Lockd struct {
	*Cluster
	Binary string // path of lockd
}

// StartLockd builds lockd, starts three nodes for the duration of the test, and waits until all are
// ready.
func StartLockd(t *testing.T) *Lockd {
	t.Helper()
	c := &Lockd{Binary: Program(t)}
	var nodes []*Node
	all := porttest.Addresses(t, 3)
	for i, address := range all {
		n := &Node{ID: fmt.Sprintf("n%d", i+1), Address: address}
		nodes = append(nodes, n)
		n.Command = []string{c.Binary, "serve", "--node-id", n.ID, "--data-dir", filepath.Join(t.TempDir(), n.ID),
			"--listen", n.Address, "--join", strings.Join(all, ","), "--bootstrap-expect", "3"}
	}
	c.Cluster = Start(t, Kind{
		Ready:  func(n *Node) bool { return strings.Contains(n.Output(), "ready node=") },
		Leader: func(n *Node) string { return c.Status(n).Leader },
	}, nodes...)
	return c
}

// Status is a subset of `lockd status --json`.
type Status struct {
	Leader       string
	AppliedIndex uint64 `json:"applied_index"`
}

// Status returns a node's status, or the zero value if it does not respond.
func (c *Lockd) Status(n *Node) (s Status) {
	if n.Down.Load() {
		return Status{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, c.Binary, "status", "--json", "--endpoints", n.Address).Output()
	if err != nil || json.Unmarshal(out, &s) != nil {
		return Status{}
	}
	return s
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
