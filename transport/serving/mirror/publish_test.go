//go:build external

package mirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// One check finds that Redis has lost writes. Otherwise a check rewrites nothing.
func TestPublishedAgain(t *testing.T) {
	w := newWorld(t)
	const names = batchMax + 1
	for i := range names {
		w.acquire(fmt.Sprint("n", i))
	}
	s, r := newTestServer(t)
	p := &publisher{Mirror: &Mirror{node: w.node, server: s, prefixes: []string{""}, changed: newWorklist()}}
	written := func() int {
		p.checkDue = true
		for p.publish(w.ctx, nil) != nil || !p.sweep.done() {
			require.NoError(t, w.ctx.Err())
		}
		p.swept = time.Now().Add(time.Hour) // no periodic sweep
		return int(p.published.Swap(0))
	}
	require.Equal(t, names, written())
	require.Zero(t, written())
	do(t, r, "FLUSHALL")
	require.Equal(t, names, written())
	do(t, r, "SAVE")
	require.Zero(t, written())
	r.Kill()
	r.Restart()
	require.Equal(t, names, written(), "after a restart from an older snapshot")
	require.Len(t, r.Client.Keys(w.ctx, publishedMark+"*").Val(), names)
}
