package web

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// newMeteredStream returns a stream whose writer has not started, and its client. All identities
// together can leave 1 MiB unread.
func newMeteredStream(t *testing.T) (*sessionStream, *streamClient, *usage.Table) {
	t.Helper()
	sockets := make(chan *lineSocket, 1)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		socket, _ := acceptLines(w, r)
		sockets <- socket
	}))
	t.Cleanup(front.Close)
	c := dialStream(t, front.Listener.Addr().String())
	socket := <-sockets
	t.Cleanup(socket.release)
	require.NoError(t, socket.conn.SetDeadline(time.Time{}))
	s, table := newTestServer(t, newBackend(t)).Server, usage.New().WithLimit(usage.UnreadBytes, 1<<20)
	st := &sessionStream{
		server: s, socket: socket, wake: make(chan struct{}, 1), written: make(chan struct{}),
		who: s.service.Authorizer.Caller(protocolName, nil, countedConn{socket.conn, table.Open("client", nil)}),
	}
	st.ctx, st.end = context.WithCancel(t.Context())
	return st, c, table
}

func lossEvent(id api.EventID) *api.Outcome {
	return &api.Outcome{Kind: api.OutcomeLoss, Event: id, Result: api.Result{Status: api.StatusForced, Grant: 1}}
}

// A client acknowledges all events up to the last one that it got. If it got event 3 before event
// 2, it could acknowledge a loss that it has never seen.
func TestStreamOrdersEvents(t *testing.T) {
	st, c, table := newMeteredStream(t)
	for _, id := range []api.EventID{1, 1, 3, 4, 2, 3} {
		st.Event(lossEvent(id))
	}
	st.Event(&api.Outcome{Kind: api.OutcomeEnded})
	go st.write()
	for _, want := range []document{
		{"event": "lost", "seen": 1.0}, {"event": "behind"}, {"event": "lost", "seen": 2.0},
		{"event": "lost", "seen": 3.0}, {"event": "ended"},
	} {
		got := c.expect(`{}`)
		c.check(got["event"] == want["event"] && got["seen"] == want["seen"], "got %v, want %v", got, want)
	}
	<-st.written
	c.check(table.Total(usage.UnreadBytes) == 0, "what the client has read still counts against its quota")
}

func TestStreamEndsWhenTooMuchIsUnread(t *testing.T) {
	st, c, table := newMeteredStream(t)
	for id := range api.EventID(streamEventsMax) { // together, they exceed the quota
		st.Event(lossEvent(id + 1))
	}
	c.check(st.ctx.Err() != nil, "the stream continues with %d bytes unread", table.Total(usage.UnreadBytes))
}

// The HTTP server no longer knows an upgraded connection, so it would neither close nor await it.
func TestShutdownEndsStreams(t *testing.T) {
	s, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	c.call(1, waitForA, "ok")
	c.call(2, waitForA, "queued")
	require.NoError(t, s.Shutdown(t.Context()))
	_, err := io.Copy(io.Discard, c.in)
	require.NotErrorIs(t, err, context.DeadlineExceeded, "the stream is still open")
}
