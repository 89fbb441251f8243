package web

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

const upgrade = "GET /v1/stream HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
	"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"

// The first bytes of frames.
const (
	wholeText = 0x81
	firstText = 0x01
	lastPart  = 0x80
	ping      = 0x89
)

// frame returns a client's frame, whose masking key of zeros changes nothing.
func frame(first byte, payload string) string {
	head := []byte{first, 0x80 | byte(len(payload))}
	if len(payload) > 125 {
		head = binary.BigEndian.AppendUint16([]byte{first, 0x80 | 126}, uint16(len(payload)))
	}
	return string(head) + "\x00\x00\x00\x00" + payload
}

// sendFrames upgrades a connection, sends raw frames, and returns all that arrives until the end.
func sendFrames(t *testing.T, address string, frames ...string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(kit.WaitTimeout)))
	_, err = io.WriteString(conn, upgrade)
	require.NoError(t, err)
	in := bufio.NewReader(conn)
	r, err := http.ReadResponse(in, nil)
	require.NoError(t, err)
	assert.Equal(t, http.StatusSwitchingProtocols, r.StatusCode)
	_, err = io.WriteString(conn, strings.Join(frames, ""))
	require.NoError(t, err)
	received, err := io.ReadAll(in)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the node keeps the connection open")
	return string(received)
}

func TestStreamJoinsFragmentsAroundAPing(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	open := openLine(1, "")
	got := sendFrames(t, address, frame(firstText, open[:20]), frame(ping, "hello"), frame(lastPart, open[20:]+"\n"),
		frame(wholeText, `{"op":"close","id":1}`))
	for _, want := range []string{"\x8a\x05hello", `"opened"`, `"ended"`, "\x88\x02\x03\xe8"} {
		require.Contains(t, got, want)
	}
}

// coder/websocket 1.8.15 returns the received part of a truncated frame without unmasking it.
func TestStreamIgnoresATruncatedFrame(t *testing.T) {
	st, _, _ := newMeteredStream(t)
	broken := io.MultiReader(strings.NewReader("{}\n"), iotest.ErrReader(io.ErrUnexpectedEOF))
	st.socket.payload.message = iotest.DataErrReader(broken)
	st.socket.message.Reset(&st.socket.payload)
	st.socket.inMessage = true
	_, err := st.readLine()
	require.ErrorIs(t, err, errDisconnected)
}

func TestStreamLimitsPings(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	got := sendFrames(t, address, frame(wholeText, openLine(1, "")), strings.Repeat(frame(ping, "!"), 2*streamControlsMax))
	require.LessOrEqual(t, strings.Count(got, "\x8a\x01!"), streamControlsMax, "the node answered every ping")
}

//fault:page-opens-session
func TestWebPageCannotOpenASession(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	for _, header := range []http.Header{
		{"Origin": {"https://other.example"}},
		{"Origin": {"http://" + address}},
		{"Origin": {"null"}},
		{"User-Agent": {"Mozilla/5.0"}}, // behind a proxy that drops Origin
	} {
		_, r, err := websocket.Dial(t.Context(), "ws://"+address+"/v1/stream", &websocket.DialOptions{HTTPHeader: header})
		if err == nil || r.StatusCode != http.StatusForbidden {
			t.Errorf("with %v: got %v, want status 403", header, err)
		}
	}
}

// The WebSocket of Node.js 22 sends these headers, which other paths take for a browser's.
func TestStreamAcceptsAnyHostName(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	dialStreamWith(t, address, &websocket.DialOptions{Host: "lockd.default.svc",
		HTTPHeader: http.Header{"Accept-Language": {"*"}, "Accept-Encoding": {"gzip, deflate"}}})
}
