//go:build root

package system

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
)

// All nodes share one disk, which stalls for a few seconds, as during a hypervisor snapshot.
// Leadership can move, but no node exits.
func TestSharedDiskStalls(t *testing.T) {
	t.Parallel() // it mostly waits
	c, d := prepareCluster(t), newDisk(t)
	for _, n := range c.nodes {
		n.SetFlag("--data-dir", filepath.Join(d.dir, n.ID))
	}
	c.start()
	w := startLongWorkload(t, c)
	w.grants(50)
	kit.Run(t, "fsfreeze", "--freeze", d.dir)
	time.Sleep(4 * time.Second) // a leader steps down after half of this
	kit.Run(t, "fsfreeze", "--unfreeze", d.dir)
	w.grants(50)
	running := 0
	for _, n := range c.nodes {
		if n.Running() {
			running++
		} else {
			t.Logf("%s said at the end:\n%s", n.ID, tail(n.Stderr.String(), 5))
		}
	}
	if running < len(c.nodes) {
		t.Errorf("%d nodes run", running)
	}
}
