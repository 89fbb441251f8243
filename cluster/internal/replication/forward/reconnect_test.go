package forward

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/transport"
)

// A stream that has worked resets the backoff. When it breaks, its liveness report is forgotten.
func TestLinkAfterABrokenStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Hour)
		f.err = errors.New("no route to host")
		defer f.start()()
		time.Sleep(10 * time.Second)
		f.mu.Lock()
		f.err = nil
		f.mu.Unlock()
		time.Sleep(redialMax)
		_, end := f.last()
		pong := appendPong(nil, pong{reading: clock.Reading{Index: 3, Time: 5}, alive: []string{"x"}})
		require.NoError(t, transport.NewFrameWriter(end.conn).Write(framePong, pong))
		require.NoError(t, end.conn.Close())
		synctest.Wait()
		if f.Connected() || f.Alive() != nil {
			t.Errorf("connected: %t, alive: %q", f.Connected(), f.Alive())
		}
		time.Sleep(redialMin)
		if streams, end := f.last(); streams != 2 || end.pings != 1 {
			t.Errorf("%d streams and %d pings; want a second stream that starts with a ping", streams, end.pings)
		}
	})
}

// A refusal causes one resend, and none on the next stream, which resends everything anyway.
func TestRefusalCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Hour)
		defer f.start()()
		f.submitted(clustertest.Release(1, 1))
		_, end := f.last()
		frames := transport.NewFrameWriter(end.conn)
		require.NoError(t, frames.Write(frameRefused))
		time.Sleep(time.Second + 1)
		require.NoError(t, frames.Write(frameRefused))
		require.NoError(t, end.conn.Close())
		time.Sleep(time.Second)
		if got := f.Pending.Counts(); got != (pendingCounts{Waiting: 1, ResentRoute: 1, ResentRefused: 1}) {
			t.Errorf("got %+v; want one resend for the route, and one for the refusal", got)
		}
	})
}

func TestReadEndsWithItsStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(time.Hour)
		defer f.start()()
		_, end := f.last()
		time.AfterFunc(time.Second, func() { _ = end.conn.Close() })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, ok := f.ReadIndex(ctx)
		require.False(t, ok, "it waits for a response that cannot come")
		require.NoError(t, ctx.Err())
	})
}

func TestFormerLeaderHasNoRoute(t *testing.T) {
	f := newTestLeader(time.Hour)
	deposed, cancel := context.WithCancel(t.Context())
	cancel()
	f.Run(deposed, Destination{ID: "self", Local: new(recordingSender)})
	require.Nil(t, f.Pending.Route(), "commands still go to its inbox")
}
