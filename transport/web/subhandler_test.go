package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A fakeSubHandler serves all paths below /guest/; paths that end in wait can block.
type fakeSubHandler struct{ http.HandlerFunc }

func (fakeSubHandler) Has(path string) bool   { return strings.HasPrefix(path, "/guest/") }
func (fakeSubHandler) Waits(path string) bool { return strings.HasSuffix(path, "wait") }

// postToSubHandler sends a POST to a SubHandler over an in-memory connection.
func postToSubHandler(t *testing.T, serve http.HandlerFunc, talk func(net.Conn)) {
	t.Helper()
	talkToCountedGuest(t, nil, serve, talk)
}

// A countedConn tracks its usage, like a port's connections.
type countedConn struct {
	net.Conn
	usage *usage.Conn
}

func (c countedConn) Usage() *usage.Conn { return c.usage }

func talkToCountedGuest(t *testing.T, count *usage.Conn, serve http.HandlerFunc, talk func(net.Conn)) {
	l := &pipes{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
	client, server := net.Pipe()
	l.conns <- countedConn{server, count}
	s := serverFor(t, &fakeNode{}, fixture{SubHandler: fakeSubHandler{serve}})
	served := make(chan error)
	go func() { served <- s.Serve(l) }()
	if _, err := io.WriteString(client,
		"POST /guest/wait HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"); err != nil {
		t.Fatal(err)
	}
	talk(client)
	_ = client.Close()
	assert.NoError(t, s.Shutdown(context.Background()))
	<-served
}

// A stream can last for days, even if it is idle for hours. It ends when the client disconnects.
func TestSubHandlerHasNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := false
		postToSubHandler(t, func(w http.ResponseWriter, r *http.Request) {
			for i := range 3 {
				time.Sleep(5 * time.Hour)
				fmt.Fprintf(w, "line %d\n", i)
				assert.NoError(t, errors.Join(r.Context().Err(), http.NewResponseController(w).Flush()))
			}
			<-r.Context().Done()
			ended = true
		}, func(client net.Conn) {
			answer, err := http.ReadResponse(bufio.NewReader(client), nil)
			require.NoError(t, err)
			lines := bufio.NewScanner(answer.Body)
			for i := range 3 {
				lines.Scan()
				if lines.Text() != fmt.Sprintf("line %d", i) {
					t.Fatalf("got %q, %v; want line %d", lines.Text(), lines.Err(), i)
				}
			}
		})
		if !ended {
			t.Error("the request has not ended with its connection")
		}
	})
}

// A late response is still complete.
func TestSubHandlerRespondsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		postToSubHandler(t, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "early")
			time.Sleep(5 * time.Hour)
		}, func(client net.Conn) {
			answer, err := http.ReadResponse(bufio.NewReader(client), nil)
			require.NoError(t, err)
			if body, err := io.ReadAll(answer.Body); string(body) != "early" || err != nil {
				t.Errorf("got %q, %v; want the whole body", body, err)
			}
		})
	})
}

// A client that does not read its stream is disconnected.
func TestSubHandlerSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		postToSubHandler(t, func(w http.ResponseWriter, _ *http.Request) {
			for {
				if _, err := w.Write(make([]byte, 1<<16)); err != nil {
					return
				}
			}
		}, func(net.Conn) { time.Sleep(time.Hour) })
		if time.Since(begun) > time.Hour+time.Second {
			t.Error("the request went on")
		}
	})
}

// A SubHandler's requests have the same limits and protections as all others.
func TestSubHandlerIsProtected(t *testing.T) {
	echo := fakeSubHandler{func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"size":%d}`, len(body))
	}}
	ts := &testServer{Server: serverFor(t, &fakeNode{}, fixture{SubHandler: echo}), t: t}
	ts.expect(200, "", "POST", "/guest/x", "{}")
	ts.expect(200, "", "POST", "/guest/x", "{}", "Content-Type: text/plain")
	ts.expect(200, "", "POST", "/guest/x", strings.Repeat(" ", subHandlerBodySizeMax))
	ts.expect(413, "too_large", "POST", "/guest/x", strings.Repeat(" ", subHandlerBodySizeMax+1))
	ts.expect(421, "foreign_host", "POST", "/guest/x", "{}", "Host: evil.example", "Origin: http://evil.example")
	ts.expect(403, "foreign_origin", "POST", "/guest/x", "{}", "Origin: http://evil.example")
	ts.expect(403, "foreign_origin", "POST", "/guest/x", "{}", "Sec-Fetch-Site: cross-site")
	ts.expect(403, "foreign_origin", "GET", "/guest/x", "", "Sec-Fetch-Site: same-site")
	ts.expect(200, "", "POST", "/guest/x", "{}", "Sec-Fetch-Site: same-origin", "Origin: http://127.0.0.1:7600")
	ts.takeAll(usage.Requests, usage.Ordinary)
	ts.expect(429, "limit", "POST", "/guest/wait", "{}")
	ts.expect(200, "", "POST", "/guest/x", "{}")
	ts.takeAll(usage.Requests, usage.Urgent)
	ts.expect(429, "limit", "POST", "/guest/x", "{}")
}

// A stuckWriter simulates a client that does not read its response.
type stuckWriter struct {
	*httptest.ResponseRecorder
	release chan struct{}
}

func (w stuckWriter) Write(b []byte) (int, error) {
	<-w.release
	return w.ResponseRecorder.Write(b)
}

// Unread responses do not block the same client's other requests.
func TestUnreadResponsesDoNotBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serverFor(t, &fakeNode{},
			fixture{SubHandler: fakeSubHandler{func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, "a page")
			}}})
		ask := func(w http.ResponseWriter) {
			r := httptest.NewRequest("POST", "/guest/x", strings.NewReader("{}"))
			r.Host = "localhost"
			s.Handler().ServeHTTP(w, r)
		}
		release := make(chan struct{})
		for range 1100 { // more than a client can run concurrently
			go ask(stuckWriter{httptest.NewRecorder(), release})
		}
		synctest.Wait()
		answer := make(chan string, 1)
		go func() {
			w := httptest.NewRecorder()
			ask(w)
			answer <- w.Body.String()
		}()
		synctest.Wait()
		select {
		case got := <-answer:
			if got != "a page" {
				t.Errorf("got %v; want %v", got, "a page")
			}
		default:
			t.Error("another request waits")
		}
		close(release)
		synctest.Wait()
	})
}

// A response that exceeds the client's quota aborts the connection, so that the client cannot
// mistake a fragment for the whole.
func TestResponseBeyondQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := usage.New().WithLimit(usage.UnreadBytes, 1<<20)
		talkToCountedGuest(t, table.Open("pipe", nil), func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, 1<<20))
		}, func(client net.Conn) {
			if answer, err := http.ReadResponse(bufio.NewReader(client), nil); err == nil {
				t.Errorf("%s, %d bytes", answer.Status, answer.ContentLength)
			}
		})
		if n := table.Total(usage.UnreadBytes); n != 0 {
			t.Errorf("%d bytes still count", n)
		}
	})
}
