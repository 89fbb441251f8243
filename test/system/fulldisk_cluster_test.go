//go:build root

package system

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// The nodes' disks fill up one at a time while a client locks and unlocks. With one full disk,
// leadership moves and the client notices nothing. With two, locking stops. It resumes
// automatically when space is freed, and nothing is lost.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	c := prepareCluster(t, "--log-level", "info")
	disks := map[*node]*volume.Volume{}
	for _, n := range c.nodes {
		disks[n] = volume.Ext4(t, diskSize)
		n.SetFlag("--data-dir", filepath.Join(disks[n].Dir, "data"))
	}
	c.start()
	_, held, release := c.holdingRun("held", "10m")
	w := startLongWorkload(t, c)
	says := func(n *node) string {
		response, err := (&http.Client{Timeout: time.Second}).Get("http://" + n.Address + "/v1/status")
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		var s struct{ Waiting string }
		if err := json.NewDecoder(response.Body).Decode(&s); err != nil {
			return err.Error()
		}
		return s.Waiting
	}

	first := c.leader()
	makeRoomOnFirst := keepFull(t, disks[first])
	kit.WaitFor(t, "the node with the full disk gives up the leadership",
		func() bool { return c.leader() != first })
	kit.WaitFor(t, "it cannot store more", func() bool { return strings.Contains(says(first), "stores nothing") })
	w.grants(50)

	second := c.leader()
	makeRoomOnSecond := keepFull(t, disks[second])
	kit.WaitFor(t, "the second cannot store more", func() bool {
		return strings.Contains(says(second), "stores nothing")
	})
	before := w.count.Load()
	during := w.awaitStandstill()
	if during-before >= 50 { // far more than can have been in flight
		t.Errorf("%d grants while two disks of three were full", during-before)
	}
	t.Logf("%d grants with one full disk at most, %d until locks stopped", before, during)
	makeRoomOnFirst()
	w.grants(50)
	makeRoomOnSecond()
	w.grants(50)
	if errs := w.stop(); len(errs) > 0 {
		t.Errorf("the client had %d errors, the first: %v", len(errs), errs[0])
	}
	if now := c.show("held"); len(now.Holders) != 1 || number(t, now.Holders[0].Token) != held {
		t.Errorf("at the end %+v, before it was held with token %d", now.Holders, held)
	}
	release()
	for _, n := range c.nodes {
		poll(t, n.ID+" has space, and what the others have", func() bool {
			var own, leader status
			return query(&own, "status", "--endpoints", n.Address) == nil &&
				query(&leader, "status", "--endpoints", c.leader().Address) == nil &&
				own.AppliedIndex+100 > leader.AppliedIndex && says(n) == ""
		})
		if n.logged("node stops") > 0 {
			t.Errorf("%s has stopped", n.ID)
		}
	}
}

// keepFull keeps a disk full until makeRoom is called, or the test ends.
func keepFull(t *testing.T, disk *volume.Volume) (makeRoom func()) {
	t.Helper()
	end, err := disk.Fill()
	require.NoError(t, err)
	makeRoom = sync.OnceFunc(func() { assert.NoError(t, end()) })
	t.Cleanup(makeRoom)
	return makeRoom
}

// A longWorkload is a client whose every acquire writes 32 KiB to the log.
type longWorkload struct {
	t     *testing.T
	count atomic.Int64
	stop  func() []error
}

func startLongWorkload(t *testing.T, c *cluster) *longWorkload {
	w, ctx := &longWorkload{t: t}, context.Background()
	client, err := lockapi.Open(ctx, "lockd://"+c.endpoints(), lockapi.Options{TTL: 5 * time.Minute})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(ctx)
	var mu sync.Mutex // guards errs
	var errs []error
	var done sync.WaitGroup
	work := func(prefix string) {
		last := uint64(0)
		for ctx.Err() == nil {
			grant, err := client.All(longNames(prefix)...).Acquire(ctx)
			if err == nil {
				if uint64(grant.Token) <= last {
					err = fmt.Errorf("token %d after %d", grant.Token, last)
				}
				last = uint64(grant.Token)
				if released := grant.Release(ctx); err == nil {
					err = released
				}
			}
			if err != nil && ctx.Err() == nil {
				mu.Lock()
				errs = append(errs, err)
				mu.Unlock()
				time.Sleep(100 * time.Millisecond) // the test fails anyway: do not spin until then
				continue
			}
			w.count.Add(1)
		}
	}
	for i := range 6 {
		done.Go(func() { work(fmt.Sprint(i, "/")) })
	}
	w.stop = sync.OnceValue(func() []error {
		cancel()
		done.Wait()
		closing, over := context.WithTimeout(context.Background(), time.Second)
		defer over()
		_ = client.Close(closing)
		return errs
	})
	t.Cleanup(func() { w.stop() })
	return w
}

// awaitStandstill waits until the grants have stopped, and returns their number. Requests in flight
// can still finish, however long that takes on a busy host.
func (w *longWorkload) awaitStandstill() int64 {
	w.t.Helper()
	const quiet = 3 * time.Second // only time shows an absence; a grant usually takes milliseconds
	count, changed := w.count.Load(), time.Now()
	kit.WaitFor(w.t, "the grants stop", func() bool {
		if now := w.count.Load(); now != count {
			count, changed = now, time.Now()
		}
		return time.Since(changed) > quiet
	})
	return count
}

// grants waits for n more grants.
func (w *longWorkload) grants(n int64) {
	w.t.Helper()
	until := w.count.Load() + n
	kit.WaitFor(w.t, fmt.Sprintf("%d further grants", n), func() bool { return w.count.Load() >= until })
}
