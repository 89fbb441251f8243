package web

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// slowEvents is a backend whose events wait until resume is closed.
type slowEvents struct {
	backend.Backend
	waiting, resume chan struct{}
	renewed         chan struct{} // gets a value once a renewal's response has been passed on
}

func (b *slowEvents) Submit(c api.Command, respond func(api.Key, api.Result, error)) {
	r, err := b.Do(context.Background(), c)
	respond(c.Key(), r, err)
	if c.Op == api.OpRenew {
		b.renewed <- struct{}{}
	}
}

func (b *slowEvents) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	events, err := b.Backend.Attach(ctx, a)
	late := make(chan api.Outcome)
	go func() {
		defer close(late)
		first := <-events
		close(b.waiting)
		select {
		case <-b.resume:
			late <- first
		case <-ctx.Done():
		}
	}()
	return late, err
}

func startBridge(t *testing.T) (b *slowEvents, address string) {
	b = &slowEvents{mem.New(), make(chan struct{}), make(chan struct{}), make(chan struct{}, 1)}
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
	require.NoError(t, err)
	s, err := NewBridge(svc, "token", "proof")
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go s.Serve(l)
	t.Cleanup(func() {
		assert.NoError(t, svc.Close(context.Background()))
		assert.NoError(t, s.Shutdown(context.Background()))
		assert.NoError(t, b.Close())
	})
	return b, "http://" + l.Addr().String()
}

func dialBridge(t *testing.T, url, authToken string) (*websocket.Conn, *http.Response) {
	header := http.Header{"Authorization": {"Bearer " + authToken}}
	ws, response, _ := websocket.Dial(t.Context(), url, &websocket.DialOptions{HTTPHeader: header})
	require.NotNil(t, response)
	if ws != nil {
		t.Cleanup(func() { _ = ws.CloseNow() })
	}
	return ws, response
}

//fault:bridge-serves-anyone
func TestBridgeServesOnlyItsParent(t *testing.T) {
	_, address := startBridge(t)
	for _, c := range []struct {
		path, authToken, proof string
		status                 int
	}{
		{sessionStreamPath, "", "", http.StatusUnauthorized},
		{sessionStreamPath, "other", "", http.StatusUnauthorized},
		{"/v1/locks", "token", "", http.StatusNotFound},
		{sessionStreamPath, "token", "proof", http.StatusSwitchingProtocols},
	} {
		_, response := dialBridge(t, address+c.path, c.authToken)
		assert.Equal(t, c.status, response.StatusCode, c)
		assert.Equal(t, c.proof, response.Header.Get(headerBridge), c)
	}
}

func TestBridgeBoundsStrangers(t *testing.T) {
	_, address := startBridge(t)
	var all []net.Conn
	for range strangersMax {
		conn, err := net.Dial("tcp", strings.TrimPrefix(address, "http://"))
		require.NoError(t, err)
		defer conn.Close()
		all = append(all, conn)
	}
	_, response := dialBridge(t, address+sessionStreamPath, "token")
	require.Equal(t, http.StatusSwitchingProtocols, response.StatusCode)
	// The server closes the oldest before it reads from the newest.
	_, _ = io.WriteString(all[0], "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	_, err := all[0].Read(make([]byte, 1))
	require.Error(t, err, "the oldest connection is still served")
}

//fault:bridge-counts-any-response
//fault:bridge-renews-before-loss
func TestBridgeExtendsNoLeaseAheadOfALoss(t *testing.T) {
	b, address := startBridge(t)
	ws, _ := dialBridge(t, address+sessionStreamPath, "token")
	send := func(line string) { require.NoError(t, ws.Write(t.Context(), websocket.MessageText, []byte(line))) }
	var unread bytes.Buffer
	lines := bufio.NewReader(&unread)
	next := func() (m streamMessage) {
		if lines.Buffered()+unread.Len() == 0 {
			_, text, err := ws.Read(t.Context())
			require.NoError(t, err)
			unread.Write(text)
		}
		line, err := lines.ReadBytes('\n')
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(line, &m))
		return m
	}
	send(`{"op":"open","ttl_ms":3600000,"secret":"` + strings.Repeat("ab", 32) + `"}`)
	require.Equal(t, "opened", next().Event)
	send(`{"op":"acquire","id":1,"mark":1,"locks":[{"name":"a"}],"max_hold_ms":1}`)
	granted := next()
	require.Equal(t, "ok", granted.Status)
	assert.Zero(t, granted.At)

	<-b.waiting
	send(`{"op":"renew","id":2,"mark":2}`)
	<-b.renewed
	close(b.resume)
	assert.Equal(t, "lost", next().Event)
	assert.NotZero(t, next().At)
}
