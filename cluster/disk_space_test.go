package cluster

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A node keeps fewer log entries only while its disk is nearly full, and logs each change.
func TestDiskSpaceChanges(t *testing.T) { bubble.Test(t, testDiskSpaceChanges) }

func testDiskSpaceChanges(t *testing.T) {
	log := new(kit.LogBuffer)
	n := openEmpty(t, Config{TrailingLogs: 500, Logger: slog.New(slog.NewTextHandler(log, nil))})
	var before storage.Space
	for _, c := range []struct {
		space    storage.Space
		trailing uint64
		logged   string
	}{
		{storage.Space{Free: 5 << 20, Low: true}, lowTrailingLogs, "nearly full (5 MiB free)"},
		{storage.Space{Low: true, Full: true}, lowTrailingLogs, "the disk is full"},
		{storage.Space{Free: 6 << 20, Low: true}, lowTrailingLogs, "nearly full (6 MiB free)"},
		{storage.Space{Free: 1 << 30}, 500, "disk space has recovered"},
	} {
		n.adaptToSpace(before, c.space)
		before = c.space
		assert.Equal(t, c.trailing, n.raft.ReloadableConfig().TrailingLogs, c.logged)
		kit.WaitFor(t, c.logged, func() bool { return strings.Contains(log.String(), c.logged) })
	}
}
