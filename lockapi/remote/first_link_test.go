package remote

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestFirstDialsAreSimultaneous(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int32
		o := Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			dials.Add(1)
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		endpoints := []string{"n1:1", "n2:1", "n3:1"}
		require.NoError(t, Check(endpoints, o))
		b, err := Open(endpoints, o)
		require.NoError(t, err)
		defer b.Close()
		synctest.Wait()
		if n := dials.Load(); n != 3 {
			t.Errorf("%d dials, want one per endpoint, and none for Check", n)
		}
	})
}

// Whichever responds first, a new client takes the best node.
func TestFirstLinkIsTheBest(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	w.setLeader(1)
	for range 20 {
		b := w.open(patient, 0, 1, 2)
		require.NoError(t, b.Reach(t.Context()))
		require.Equal(t, "n1", b.connectedTo())
	}
}
