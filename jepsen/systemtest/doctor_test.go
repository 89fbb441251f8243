//go:build system

package systemtest

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/transport/certs"
)

// Something happens to each node of a cluster, and lockd doctor says what, the most dangerous first. What is mended it does not say any more.
func TestDoctor(t *testing.T) {
	c := startSecureCluster(t)
	says := func() (checks []string) {
		var r struct {
			Findings []struct{ Check, Node string }
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		out, _ := lockd(ctx, "doctor", "--json", "--endpoints", c.endpoints()) // it has an exit code of its own if there is any
		if err := json.Unmarshal([]byte(out), &r); err != nil {
			return []string{"no answer"}
		}
		for _, f := range r.Findings {
			if f.Check != "lag" { // for as long as a node is behind
				checks = append(checks, strings.TrimSpace(f.Check+" "+f.Node))
			}
		}
		return checks
	}
	await := func(what string, want ...string) {
		t.Helper()
		var now []string
		defer func() { t.Logf("%s: %q", what, now) }()
		eventually(t, "the doctor says of "+what+": "+strings.Join(want, ", "), func() bool { now = says(); return slices.Equal(now, want) })
	}
	again := func(n *node) {
		n.signal(syscall.SIGTERM)
		n.wait(t)
		n.boot()
		awaitReady(t, n.process)
	}
	for _, n := range c.nodes { // whoever runs the test may have less
		n.prefix = []string{"sh", "-c", `ulimit -n 20000 && exec "$0" "$@"`}
		again(n)
	}
	await("a cluster that is well")

	one, two, three := c.nodes[0], c.nodes[1], c.nodes[2]
	now := time.Now()
	moveOver(t, c.issueNode(t, c.authority, one.id, certs.Period{From: now.Add(-23 * time.Hour), Until: now.Add(time.Hour)}), c.files[one.id])
	await("a certificate that ends in an hour", "certificate n1")

	two.prefix = []string{"sh", "-c", `ulimit -n 64 && exec "$0" "$@"`}
	again(two)
	await("a node that may open 64 files", "certificate n1", "open-files n2")

	policy := filepath.Join(t.TempDir(), "policy.yaml")
	writeFile(t, policy, "identities: []\nanyone: [{prefix: \"\", rights: [read]}]\n")
	two.flag("--policy", policy)
	again(two)
	await("a node with a policy of its own", "certificate n1", "policy", "open-files n2")

	disk := newDisk(t)
	three.signal(syscall.SIGTERM)
	three.wait(t)
	await("a node that is down", "certificate n1", "down", "policy", "open-files n2")
	must(t, "cp", "-a", three.dataDir(), disk.dir)
	three.flag("--data-dir", filepath.Join(disk.dir, filepath.Base(three.dataDir())))
	three.boot()
	awaitReady(t, three.process)
	giveBack := eatDisk(t, disk.dir)
	await("a full disk", "disk n3", "certificate n1", "policy", "open-files n2")
	giveBack()
	await("a disk with space", "certificate n1", "policy", "open-files n2")
}
