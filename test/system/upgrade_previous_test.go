//go:build root

package system

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/sample"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// Three nodes of the previous release, with every kind of data and under load, go to this tree's
// build one at a time, and back. After each step, the data is unchanged, and that release's command
// and libraries still hold their locks and can do their work. This is `make test-previous`.
func TestFromPreviousReleaseAndBack(t *testing.T) {
	previous, libraries := servers.PreviousRelease(t), previousLibraries(t)
	t.Parallel()
	c := prepareCluster(t, frequentSnapshots...)
	c.startWith(previous)
	data := c.storeSample(previous)
	command := startPreviousCommand(c, previous)
	load := countWithCommands(t, "lockd://"+c.endpoints(), previous, binary)
	for _, l := range libraries {
		l.start(c, load)
	}
	load.awaitProgress()
	restarts := 0
	checkClients := func(changed *node) {
		restarts++
		command.check(changed)
		for _, l := range libraries {
			l.check(t, command)
		}
	}

	c.roll(binary, load, data, checkClients)
	upgraded := c.nodes[0]
	require.NoError(t, data.Compare(t.Context(), upgraded.service(previous)), "the old command, with new nodes")
	// The previous release must also read what this tree has encoded.
	require.NoError(t, data.Store(t.Context(), upgraded.service(binary), sample.Rewritable...))
	c.roll(previous, load, data, checkClients)

	total := load.stop()
	require.NoError(t, data.Use(t.Context(), c.nodes[0].service(previous)))
	require.NoError(t, command.release())
	command.holder.requireExit(t, 0)
	var longestWait time.Duration
	for _, l := range libraries {
		require.NoError(t, releaseHeld(t.Context(), l.kept), l.name)
		l.finishResumed(t, c)
		longestWait = max(longestWait, l.longestWait)
	}
	var shares []string
	for _, name := range load.clients {
		shares = append(shares, fmt.Sprint(name, ": ", load.runs(name)))
	}
	t.Logf("%d restarts; after each, %d parts of the data were unchanged, and all %d holders and %d resumers had kept "+
		"their locks\n"+
		"%d increments with rising tokens, none lost (%s)\nthe longest wait of a library: %v",
		restarts, len(data.Contents), len(libraries)+1, len(libraries), total, strings.Join(shares, ", "),
		longestWait.Round(time.Millisecond))
}
