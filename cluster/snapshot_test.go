package cluster

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A snapshot after many small entries leaves them in the log, for followers that lag.
func TestSnapshotByCountKeepsItsEntries(t *testing.T) {
	bubble.Test(t, testSnapshotByCountKeepsItsEntries)
}

func testSnapshotByCountKeepsItsEntries(t *testing.T) {
	kit.Large(t)
	w := newTestCluster(t, 1, nil)
	c := w.leader()
	kept := make(chan uint64, 1)
	onSnapshot := func() { kept <- c.raft.ReloadableConfig().TrailingLogs }
	c.stateMachine.onSnapshot.Store(&onSnapshot)
	facts := c.machine.Facts()
	empty := fsm.SealEntry(fsm.AppendEntryHeader(nil), facts.Term, facts.Now, 0, fsm.Check{}, 0)
	const writers = 64 // so that entries share fsyncs
	var writing sync.WaitGroup
	for range writers {
		writing.Go(func() {
			for range machine.SnapshotEntries / writers {
				assert.NoError(t, c.raft.Apply(empty, 0).Error())
			}
		})
	}
	writing.Wait()
	w.until("a snapshot", func() bool { return len(kept) > 0 })
	assert.EqualValues(t, machine.SnapshotEntries, <-kept, "trailing entries")
	w.until("the configured number of trailing entries", func() bool {
		return c.raft.ReloadableConfig().TrailingLogs == trailingLogsDefault
	})
}

func TestLowDiskOverridesASnapshotsTrailingEntries(t *testing.T) {
	bubble.Test(t, testLowDiskOverridesASnapshotsTrailingEntries)
}

func testLowDiskOverridesASnapshotsTrailingEntries(t *testing.T) {
	n := openEmpty(t, Config{})
	n.changeRetention(func(r *retention) { r.diskLow, r.wanted = true, machine.SnapshotEntries })
	assert.EqualValues(t, lowTrailingLogs, n.raft.ReloadableConfig().TrailingLogs, "trailing entries")
}
