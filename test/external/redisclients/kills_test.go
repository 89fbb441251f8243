//go:build external

package redisclients

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const (
	kills    = 3
	lockers  = 4  // processes, each with its own lock names
	progress = 40 // log entries between kills; each acquire takes two
)

// A tally counts the outcomes of one or more processes' acquires.
type tally struct {
	acquired int
	cut      int // connections to killed nodes
	failed   int // acquires and releases that were refused or failed
	left     int // locks whose holder is unaware of them
}

func (a *tally) add(b tally) {
	a.acquired += b.acquired
	a.cut += b.cut
	a.failed += b.failed
	a.left += b.left
}

func (a tally) String() string {
	return fmt.Sprintf("%d acquired, %d connections cut, %d failed, %d locks left", a.acquired, a.cut, a.failed, a.left)
}

// testKills kills successive leaders while processes take uncontended locks. Only a client that was
// connected to the killed node may notice: its last command might have been executed without a
// reply, leaving it unaware that it holds the lock.
func testKills(t *testing.T, c client, s targets) {
	working := filepath.Join(t.TempDir(), "working")
	require.NoError(t, os.WriteFile(working, nil, 0o644))
	var (
		mu     sync.Mutex // guards all
		all    tally
		locked sync.WaitGroup
	)
	stop := func() { _ = os.Remove(working); locked.Wait() }
	defer stop()
	for i := range lockers {
		locked.Go(func() {
			one := lockAndCount(t, c, s.lockd, i, working)
			mu.Lock()
			defer mu.Unlock()
			all.add(one)
		})
	}
	rounds := kills
	if testing.Short() {
		rounds = 1
	}
	for range rounds {
		_, leader := s.lockd.Roles(t)
		before := leader.Status(t.Context()).AppliedIndex
		kit.WaitFor(t, "names are locked", func() bool {
			return leader.Status(t.Context()).AppliedIndex >= before+progress
		})
		s.lockd.Crash(t, leader)
	}
	stop()
	t.Log(all)
	if *update && rounds == kills && !t.Failed() {
		record(t, c, func(r *recording) { r.kills = all.String() })
	}
}

// lockAndCount runs one process until the file is removed.
func lockAndCount(t *testing.T, c client, cluster *servers.Lockd, process int, working string) (all tally) {
	key := fmt.Sprintf("%s-kills-%d", c.name, process)
	r := servers.RouteTo(t, cluster.Cluster, process)
	last, ok := c.last(t, addressOf(r.Address), "acquire", key, working)
	var refused, errors int
	if _, err := fmt.Sscanf(last, "acquired=%d refused=%d errors=%d", &all.acquired, &refused, &errors); ok && err != nil {
		t.Errorf("the program ended with %q: %v", last, err)
	}
	all.cut, all.failed = int(r.Cut.Load()), refused+errors
	for _, name := range cluster.Held(t) {
		if strings.Contains(name, key+"-") {
			all.left++
		}
	}
	if all.left > all.cut || all.cut == 0 && all.failed > 0 {
		t.Errorf("process %d: %v", process, all)
	}
	return all
}
