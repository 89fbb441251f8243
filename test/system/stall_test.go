//go:build root

package system

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/volume"
)

// All nodes share one disk, which stalls for a few seconds, as during a hypervisor snapshot.
// Leadership can move, but no node exits.
func TestSharedDiskStalls(t *testing.T) {
	t.Parallel() // it mostly waits
	c, d := prepareCluster(t), volume.Ext4(t, diskSize)
	for _, n := range c.nodes {
		n.SetFlag("--data-dir", filepath.Join(d.Dir, n.ID))
	}
	c.start()
	w := startLongWorkload(t, c)
	w.grants(50)
	thaw, err := d.Freeze()
	require.NoError(t, err)
	time.Sleep(4 * time.Second) // a leader steps down after half of this
	require.NoError(t, thaw())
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
