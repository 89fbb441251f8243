package web

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/lockd-io/lockd/internal/docs"
)

// A lineSocket is a WebSocket (RFC 6455) whose messages consist of whole lines. One goroutine can
// read while another writes. It uses the connection's deadlines rather than contexts, each of which
// would cost a timer per message.
type lineSocket struct {
	conn      net.Conn
	ws        *websocket.Conn
	payload   payloadReader // the message being read
	message   *bufio.Reader // of payload
	inMessage bool          // its end has not been seen
	controls  atomic.Int32  // pings and pongs since the last line
}

// A lineQuota limits the memory for lines that exceed the buffer.
type lineQuota interface {
	charge(bytes int) error
	refund(bytes int)
}

var (
	errNotWebSocket = &httpError{http.StatusUpgradeRequired, "upgrade", "this path is a WebSocket; " +
		"a proxy must forward the headers Connection and Upgrade (" + docs.At + "docs/operate/proxies.md)"}
	errPageSocket = newHTTPError(http.StatusForbidden,
		"a web page cannot open a session; other clients must send neither Origin nor a browser's User-Agent")
)

// checkUpgrade rejects a request that is not for a WebSocket, or that comes from a web page.
//
// Any page can open a WebSocket to any address, and not even the dashboard needs one. A page can
// change neither of the two headers that reveal it, and a proxy that drops one passes the other.
func checkUpgrade(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet || !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		w.Header().Set("Upgrade", "websocket")
		return errNotWebSocket
	}
	//fault:page-opens-session false
	if len(r.Header["Origin"]) > 0 || strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		return errPageSocket
	}
	return nil
}

// acceptLines completes the handshake. On error, it has already responded.
func acceptLines(w http.ResponseWriter, r *http.Request) (*lineSocket, error) {
	s := &lineSocket{message: bufio.NewReader(nil)}
	ws, err := websocket.Accept(&hijackRecorder{w, &s.conn}, r, &websocket.AcceptOptions{
		OnPingReceived: func(context.Context, []byte) bool {
			_ = s.conn.SetWriteDeadline(time.Now().Add(writeTimeout)) // for the pong
			s.countControl()
			return true
		},
		OnPongReceived: func(context.Context, []byte) { s.countControl() },
	})
	if err != nil {
		return nil, err
	}
	s.ws = ws
	ws.SetReadLimit(-1) // only a line is ever in memory
	_ = s.conn.SetDeadline(time.Now().Add(headerTimeout))
	return s, nil
}

// A hijackRecorder notes the connection that the library takes over.
type hijackRecorder struct {
	http.ResponseWriter
	conn *net.Conn
}

// Hijack implements http.Hijacker.
func (h *hijackRecorder) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(h.ResponseWriter).Hijack()
	*h.conn = conn
	return conn, buffered, err
}

// countControl ends a connection that sends little but control frames, which no quota covers.
func (s *lineSocket) countControl() {
	if s.controls.Add(1) > streamControlsMax {
		_ = s.conn.Close()
	}
}

// readLine returns the next line, which is valid until the next read. The error is an *httpError if
// the connection still works.
func (s *lineSocket) readLine(quota lineQuota) ([]byte, error) {
	if err := s.awaitLine(); err != nil {
		return nil, err
	}
	s.controls.Store(0)
	line, err := s.message.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		line, err = s.readLongLine(line, quota)
	}
	s.inMessage = err == nil
	if errors.Is(err, io.EOF) { // the last newline is optional
		return line, nil
	}
	return line, err
}

// awaitLine moves on to the next message, unless the current one has another line.
func (s *lineSocket) awaitLine() error {
	if s.inMessage {
		if _, err := s.message.Peek(1); !errors.Is(err, io.EOF) {
			return err
		}
	}
	_, message, err := s.ws.Reader(context.Background())
	if err != nil {
		return err
	}
	s.payload.message = message
	s.message.Reset(&s.payload)
	return nil
}

// A payloadReader drops the bytes of a failed read, which the library returns still masked.
//
// The library also takes a connection that ends between two frames for the end of the message. That
// is harmless here, because no proper prefix of a JSON object is valid.
type payloadReader struct{ message io.Reader }

func (r *payloadReader) Read(p []byte) (int, error) {
	n, err := r.message.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	return n, err
}

// readLongLine completes a line that exceeds the buffer. It counts against the quota meanwhile.
// Once the line exceeds streamLineSizeMax, the rest is discarded, so that only this request fails.
func (s *lineSocket) readLongLine(start []byte, quota lineQuota) ([]byte, error) {
	if err := quota.charge(streamLineSizeMax); err != nil {
		return nil, &httpError{http.StatusTooManyRequests, statusRetry, err.Error()}
	}
	defer quota.refund(streamLineSizeMax)
	_ = s.conn.SetReadDeadline(time.Now().Add(writeTimeout))
	line := bytes.Clone(start)
	for {
		part, err := s.message.ReadSlice('\n')
		if len(line) <= streamLineSizeMax {
			line = append(line, part...)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// expectLine gives the client idleTimeout for the next line, unless that has already arrived.
func (s *lineSocket) expectLine() {
	if rest, _ := s.message.Peek(s.message.Buffered()); bytes.IndexByte(rest, '\n') < 0 {
		_ = s.conn.SetReadDeadline(time.Now().Add(idleTimeout))
	}
}

// write sends lines as one message.
func (s *lineSocket) write(lines []byte) error {
	_ = s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	return s.ws.Write(context.Background(), websocket.MessageText, lines)
}

// finish performs the closing handshake, and discards input meanwhile. Closing a socket with unread
// input resets it, and the client might lose the last message.
func (s *lineSocket) finish() {
	linger := time.AfterFunc(streamLinger, s.abort)
	defer linger.Stop()
	_ = s.ws.Close(websocket.StatusNormalClosure, "")
}

// abort interrupts reads and writes.
func (s *lineSocket) abort() { _ = s.conn.Close() }

// release frees the library's resources, once nothing reads or writes.
func (s *lineSocket) release() { _ = s.ws.CloseNow() }
