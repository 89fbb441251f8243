package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
)

func TestEndedStreamUnsubscribes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		_, conn := serve(t, m, service.Options{})
		c := dial(t, conn)
		id := c.open(1)
		c.do(attach(id, 1, secretOf(1)))
		assert.Equal(t, 1, m.subscriptions(id))
		c.cancel()
		synctest.Wait()
		assert.Zero(t, m.subscriptions(id))
	})
}

// A renewal resends a dropped event, but nothing resends the end of a session.
func TestFullStreamDropsEvents(t *testing.T) {
	s := newServer(t, newMachine(), service.Options{})
	defer s.Close()
	st := newStream(s, idleStream{ctx: t.Context()})
	loss := &api.Outcome{Kind: api.OutcomeLoss, Event: 1}
	for st.Event(loss) {
		require.Positive(t, st.out.Size(), "the backlog is empty or unbounded")
		require.Less(t, st.out.Size(), 2*backlogSizeMax, "the backlog is empty or unbounded")
	}
	require.True(t, st.Event(&api.Outcome{Kind: api.OutcomeEnded}), "the end of a session was dropped")
	st.End()
	require.ErrorIs(t, st.ctx.Err(), context.Canceled)
}

func TestHeartbeatIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, conn := serve(t, newMachine(), service.Options{})
		c := dial(t, conn)
		require.NoError(t, c.stream.Send(new(lockdv1.ClientFrame)))
		frame, err := c.stream.Recv()
		require.NoError(t, err)
		assert.Zero(t, proto.Size(frame))
	})
}

// The client's heartbeat is behind commands that the node does not read yet.
func TestFullStreamSendsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, newMachine(), service.Options{})
		defer s.Close()
		st := newStream(s, idleStream{ctx: t.Context()})
		defer st.cancel()
		st.received = InFlightMax
		go st.waitForCapacity()
		time.Sleep(4 * heartbeatInterval)
		st.mu.Lock()
		defer st.mu.Unlock()
		assert.Len(t, st.out.Take(nil), 1)
	})
}
