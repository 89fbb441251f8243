package remote

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
		time.Sleep(stagger / 2)
		if n := dials.Load(); n != 3 {
			t.Errorf("%d dials, want one per endpoint, and none for Check", n)
		}
	})
}
