package watch

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// After a stream, what the nodes said before it no longer counts.
func TestStreamForgetsEarlierGaps(t *testing.T) {
	var said strings.Builder
	p := position{after: 1}
	lacks := func(oldest api.Index, want uint64) {
		t.Helper()
		p.record(false, &backend.CompactedError{Oldest: oldest})
		if gap := p.skipGap(2, &said); !gap || p.after != want {
			t.Fatalf("offered %d: gap %t, resumes after %d, want %d", oldest, gap, p.after, want)
		}
	}
	lacks(5, 1)
	p.record(true, io.EOF)
	for range 2 {
		p.record(false, io.EOF)
		require.False(t, p.skipGap(2, &said), "an outage is reported as a gap")
		require.Zero(t, said.Len(), "an outage is reported as a gap")
	}
	p.record(true, io.EOF)
	lacks(20, 1) // the other node has not been tried since the stream
	lacks(30, 20)
	p.record(true, io.EOF)
	lacks(50, 20)
	lacks(40, 40) // not the second gap in a row
}
