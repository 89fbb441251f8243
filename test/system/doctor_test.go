//go:build root

package system

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// Each node develops a problem, and lockd doctor reports them, most serious first. A problem that
// has been fixed is no longer reported.
func TestDoctor(t *testing.T) {
	t.Parallel()
	c := startSecureCluster(t)
	says := func() (checks []string) {
		var r struct {
			Findings []struct{ Check, Node string }
		}
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		args := append([]string{"doctor", "--json", "--endpoints", c.endpoints()}, clientArgs(c.client)...)
		out, _ := lockd(ctx, args...) // it exits nonzero if there are findings
		if err := json.Unmarshal([]byte(out), &r); err != nil {
			return []string{"no response"}
		}
		for _, f := range r.Findings {
			if f.Check != "lag" { // transient while a node catches up
				checks = append(checks, strings.TrimSpace(f.Check+" "+f.Node))
			}
		}
		return checks
	}
	await := func(what string, want ...string) {
		t.Helper()
		var now []string
		defer func() { t.Logf("%s: %q", what, now) }()
		poll(t, "the doctor says of "+what+": "+strings.Join(want, ", "), func() bool {
			now = says()
			return slices.Equal(now, want)
		})
	}
	again := func(n *node) {
		n.Signal(syscall.SIGTERM)
		n.wait(t)
		n.start()
	}
	for _, n := range c.nodes { // the test's own limit might be lower
		n.Prefix = []string{"sh", "-c", `ulimit -n 20000 && exec "$0" "$@"`}
		again(n)
	}
	await("a healthy cluster")

	one, two, three := c.nodes[0], c.nodes[1], c.nodes[2]
	now := time.Now()
	moveOver(t, c.issueNode(t, c.authority, one.ID,
		pki.Period{From: now.Add(-23 * time.Hour), Until: now.Add(time.Hour)}), c.files[one.ID])
	await("a certificate that ends in an hour", "certificate n1")

	two.Prefix = []string{"sh", "-c", `ulimit -n 64 && exec "$0" "$@"`}
	again(two)
	await("a node that may open 64 files", "certificate n1", "open-files n2")

	policy := filepath.Join(t.TempDir(), "policy.yaml")
	writeFile(t, policy, "identities: []\nanyone: [{prefix: \"\", rights: [read]}]\n")
	two.SetFlag("--policy", policy)
	again(two)
	await("a node with a policy of its own", "certificate n1", "policy", "open-files n2")

	disk := volume.Ext4(t, diskSize)
	three.Signal(syscall.SIGTERM)
	three.wait(t)
	await("a node that is down", "certificate n1", "down", "policy", "open-files n2")
	kit.Run(t, "cp", "-a", three.DataDir(), disk.Dir)
	three.SetFlag("--data-dir", filepath.Join(disk.Dir, filepath.Base(three.DataDir())))
	three.start()
	giveBack := keepFull(t, disk)
	await("a full disk", "disk n3", "certificate n1", "policy", "open-files n2")
	giveBack()
	await("a disk with space", "certificate n1", "policy", "open-files n2")
}
