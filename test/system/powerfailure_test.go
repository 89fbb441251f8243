//go:build root

package system

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
)

// A disk is an ext4 image that is mounted with a long commit interval, so that during a test the
// image contains only fsynced data.
type disk struct {
	t                 *testing.T
	image, after, dir string
}

func newDisk(t *testing.T) *disk {
	t.Helper()
	at := t.TempDir()
	d := &disk{t, filepath.Join(at, "image"), filepath.Join(at, "after"), t.TempDir()}
	kit.Run(t, "truncate", "-s", "200M", d.image)
	kit.Run(t, "mkfs.ext4", "-q", d.image)
	d.mount(d.image)
	return d
}

func (d *disk) mount(image string) {
	d.t.Helper()
	kit.Run(d.t, "mount", "-o", "loop,commit=600", image, d.dir)
	d.t.Cleanup(func() { kit.Run(d.t, "umount", d.dir) })
}

// copy saves the disk's current contents, without unsynced writes.
func (d *disk) copy() { kit.Run(d.t, "cp", "--sparse=always", d.image, d.after) }

// restore reverts the disk to the copy.
func (d *disk) restore() {
	kit.Run(d.t, "umount", d.dir)
	kit.Run(d.t, "mount", "-o", "loop,commit=600", d.after, d.dir)
}

// Power fails on all three hosts simultaneously while clients lock and unlock. Afterwards, no token
// is reissued, and a held lock is still held.
func TestPowerFailure(t *testing.T) {
	t.Parallel()
	const names = 16
	c := prepareCluster(t)
	var disks []*disk
	for _, n := range c.nodes {
		d := newDisk(t)
		disks = append(disks, d)
		n.SetFlag("--data-dir", filepath.Join(d.dir, "data"))
	}
	c.bootAll()
	c.leader()
	_, held, release := c.holdingRun("held", "60s")

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var last [names]atomic.Uint64 // the last acknowledged token
	var given atomic.Int64
	var clients sync.WaitGroup
	for i := range names {
		client := openClient(t, c)
		clients.Go(func() {
			mutex := client.Mutex(fmt.Sprintf("cut%d", i))
			for {
				grant, err := mutex.Acquire(ctx)
				if err != nil {
					return
				}
				last[i].Store(uint64(grant.Token))
				given.Add(1)
				_ = grant.Release(ctx)
			}
		})
	}
	kit.WaitFor(t, "enough grants", func() bool { return given.Load() >= kit.Size[int64](2000, 500) })
	require.NoError(t, c.all().Pause())
	for _, d := range disks {
		d.copy()
	}
	c.all().Kill()
	stop()
	clients.Wait()
	for _, d := range disks {
		d.restore()
	}
	c.bootAll()
	c.leader()
	if now := c.show("held"); len(now.Holders) != 1 || number(t, now.Holders[0].Token) != held {
		t.Errorf("after the cut %+v, before it was held with token %d", now.Holders, held)
	}
	release()
	client := openClient(t, c)
	for i := range names {
		ctx, done := context.WithTimeout(context.Background(), time.Minute)
		grant, err := client.Mutex(fmt.Sprintf("cut%d", i)).Acquire(ctx)
		done()
		require.NoError(t, err)
		if before := last[i].Load(); uint64(grant.Token) <= before {
			t.Errorf("cut%d: token %d after the cut, a client had %d before", i, grant.Token, before)
		}
	}
	t.Logf("power was cut after %d grants", given.Load())
}

// openClient returns a client whose locks expire soon after an outage.
func openClient(t *testing.T, c *cluster) *lockapi.Client {
	return c.client(t, lockapi.Options{TTL: 5 * time.Second})
}

// mountTmpfs mounts a tmpfs for the duration of the test.
func mountTmpfs(t *testing.T, size string) (dir string) {
	t.Helper()
	return mount(t, "-t", "tmpfs", "-o", "size="+size, "tmpfs")
}

// mountExt4 mounts a small ext4 image without reserved blocks for the duration of the test.
func mountExt4(t *testing.T, options string) (dir string) {
	t.Helper()
	image := filepath.Join(t.TempDir(), "image")
	kit.Run(t, "truncate", "-s", "64M", image)
	kit.Run(t, "mkfs.ext4", "-q", "-m", "0", image)
	return mount(t, "-o", options, image)
}

func mount(t *testing.T, args ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	kit.Run(t, append(append([]string{"mount"}, args...), dir)...)
	// A parallel test's child has copies of this process's descriptors until it execs.
	t.Cleanup(func() { kit.Run(t, "umount", "--lazy", dir) })
	return dir
}
