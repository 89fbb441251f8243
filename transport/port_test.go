package transport

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

func openPort(t *testing.T, o Options) *Port {
	t.Helper()
	p, err := Listen("127.0.0.1:0", o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// dialAndSend connects to p and sends text.
func dialAndSend(t *testing.T, p *Port, text string) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", p.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	if _, err := io.WriteString(nc, text); err != nil {
		t.Fatal(err)
	}
	return nc
}

// Each connection reaches the listener of its protocol with all of its bytes, however they were
// split.
func TestRouting(t *testing.T) {
	p := openPort(t, Options{})
	listeners := map[string]net.Listener{
		"node": p.NodeListener(), "grpc": p.Listener(GRPC), "http": p.Listener(HTTP), "resp": p.Listener(RESP),
	}
	for _, c := range []struct {
		text string
		want Protocol
	}{
		{"LKD1R and a handshake longer than what is peeked", Node},
		{preface + "frames", GRPC},
		{"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n", HTTP},
		{"POST / HTTP/1.1\r\nHost: a\r\n\r\n*1\r\n$4\r\nPING\r\n", HTTP},
		{"*1\r\n$4\r\nPING\r\n", RESP},
		{"*", RESP},
	} {
		for _, cut := range []int{0, 1, len(c.text) / 2} {
			nc := dialAndSend(t, p, c.text[:cut])
			if _, err := io.WriteString(nc, c.text[cut:]); err != nil {
				t.Fatal(err)
			}
			got, err := listeners[c.want.Name].Accept()
			require.NoError(t, err)
			all := make([]byte, len(c.text))
			if _, err := io.ReadFull(got, all); err != nil || string(all) != c.text {
				t.Errorf("%v got %q, %v; want %q", c.want, all, err, c.text)
			}
			if _, err := io.WriteString(got, "answer"); err != nil {
				t.Fatal(err)
			}
			_ = got.Close()
			if answer, err := io.ReadAll(nc); string(answer) != "answer" {
				t.Errorf("%v answered %q, %v", c.want, answer, err)
			}
		}
	}
	if s := p.Stats(); s.Clients != 0 || s.Accepted != 18 || s.Refused != 0 || s.Unknown != 0 {
		t.Errorf("got %+v; want 18 accepted connections, all closed", s)
	}
}

// If only RESP is served, a browser's POST gets an HTTP error, and the Redis command in its body
// does not run.
func TestPostNeverReachesRESP(t *testing.T) {
	p := openPort(t, Options{})
	resp := p.Listener(RESP)
	nc := dialAndSend(t, p, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 14\r\n\r\n*1\r\n$4\r\nPING\r\n")
	response, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil || response.StatusCode != http.StatusServiceUnavailable {
		t.Fatalf("got %v, %v; want 503", response, err)
	}
	_ = response.Body.Close()
	_ = p.Close()
	if _, err := resp.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Error("the RESP listener accepted something", err)
	}
}

// A connection whose protocol has no listener gets an error in that protocol.
func TestRefusals(t *testing.T) {
	p := openPort(t, Options{})

	t.Run("http", func(t *testing.T) {
		response, err := http.Get("http://" + p.Addr().String() + "/")
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusServiceUnavailable || !response.Close ||
			!bytes.Contains(body, []byte("HTTP")) {
			t.Errorf("got %+v %q %v; want 503 with an explanation, and a closed connection", response, body, err)
		}
	})
	t.Run("grpc", func(t *testing.T) {
		accepted, err := callHealth(t, Options{})
		if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "not served") {
			t.Errorf("got %v; want Unavailable, because gRPC is not served", err)
		}
		if accepted != 1 {
			t.Errorf("the client has connected %d times", accepted)
		}
	})
	t.Run("resp", func(t *testing.T) {
		answer, err := io.ReadAll(dialAndSend(t, p, "*1\r\n$4\r\nPING\r\n"))
		if !strings.HasPrefix(string(answer), "-LOADING ") || !strings.HasSuffix(string(answer), "\r\n") || err != nil {
			t.Errorf("got %q, %v; want a LOADING error", answer, err)
		}
	})
	t.Run("tls", func(t *testing.T) {
		_, err := tls.Dial("tcp", p.Addr().String(), &tls.Config{InsecureSkipVerify: true})
		if err == nil || !strings.Contains(err.Error(), "protocol version") {
			t.Errorf("got %v; want an error with %q", err, "protocol version")
		}
	})
	t.Run("node", func(t *testing.T) {
		if answer, err := io.ReadAll(dialAndSend(t, p, "LKD1R")); len(answer) > 0 || err != nil {
			t.Errorf("got %q, %v; want a closed connection without a response", answer, err)
		}
	})
	t.Run("garbage", func(t *testing.T) {
		if answer, _ := io.ReadAll(dialAndSend(t, p, "\x00\x01\x02")); len(answer) > 0 {
			t.Errorf("got %q; want no response", answer)
		}
	})
	if s := p.Stats(); s.Refused != 4 || s.Unknown != 1 || s.Clients != 0 {
		t.Errorf("got %+v; want 4 refused connections, 1 unknown, and none open", s)
	}
}

// withPipePort runs f with a port on an in-memory listener, in virtual time.
func withPipePort(t *testing.T, o Options, f func(*testing.T, *Port, *pipeListener)) {
	synctest.Test(t, func(t *testing.T) {
		l := newPipeListener()
		p := NewPort(l, o)
		f(t, p, l)
		_ = p.Close()
	})
}

// timeUntilClosed returns how long the other end keeps nc open.
func timeUntilClosed(nc net.Conn) time.Duration {
	start := time.Now()
	_, _ = io.Copy(io.Discard, nc)
	return time.Since(start)
}

// A connection that sends nothing, or too slowly, is closed after SniffTimeout.
func TestSlowLoris(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, p *Port, l *pipeListener) {
		p.Listener(HTTP)
		if d := timeUntilClosed(l.dial()); d != SniffTimeout {
			t.Errorf("a silent connection lived for %v", d)
		}
		slow := l.dial()
		var writing sync.WaitGroup
		writing.Go(func() {
			for _, b := range []byte(preface) {
				time.Sleep(time.Second)
				if _, err := slow.Write([]byte{b}); err != nil {
					return
				}
			}
		})
		defer writing.Wait()
		if d := timeUntilClosed(slow); d != SniffTimeout {
			t.Errorf("a slow connection lived for %v", d)
		}
		synctest.Wait()
		if s := p.Stats(); s.Unknown != 2 {
			t.Errorf("got %+v; want 2 unknown connections", s)
		}
	})
}

// With too many silent connections, the oldest are evicted, and one that sends its first bytes is
// served.
func TestEviction(t *testing.T) {
	withPipePort(t, Options{pendingMax: 3}, func(t *testing.T, p *Port, l *pipeListener) {
		served := p.Listener(RESP)
		var silent []net.Conn
		for range 5 {
			silent = append(silent, l.dial())
			synctest.Wait()
		}
		speaker := l.dial()
		if _, err := io.WriteString(speaker, "*1\r\n"); err != nil {
			t.Fatal(err)
		}
		got, err := served.Accept()
		require.NoError(t, err)
		for i, nc := range silent {
			if d := timeUntilClosed(nc); (d == 0) != (i < 3 || i == 4) {
				t.Errorf("silent connection %d lived for %v", i, d)
			}
		}
		if s := p.Stats(); s.Evicted != 3 || s.Clients != 1 {
			t.Errorf("got %+v; want 3 evicted connections, and one client", s)
		}
		_, _ = speaker.Close(), got.Close()
		if again := got.Close(); !errors.Is(again, net.ErrClosed) || p.Stats().Clients != 0 {
			t.Errorf("closed again: %v, %+v", again, p.Stats())
		}
	})
}

// Node connections without a complete handshake count as pending, like silent ones.
func TestPendingNodesAreLimited(t *testing.T) {
	withPipePort(t, Options{pendingMax: 2}, func(t *testing.T, p *Port, l *pipeListener) {
		nodes := p.NodeListener()
		var peers, ours []net.Conn
		for range 3 {
			peer := l.dial()
			if _, err := io.WriteString(peer, "LKD1R"); err != nil {
				t.Fatal(err)
			}
			nc, err := nodes.Accept()
			require.NoError(t, err)
			peers, ours = append(peers, peer), append(ours, nc)
		}
		if d := timeUntilClosed(peers[0]); d != 0 || p.Stats().Evicted != 1 {
			t.Errorf("the oldest lived for %v; %+v", d, p.Stats())
		}
		for i := range peers {
			_, _ = peers[i].Close(), ours[i].Close()
		}
	})
}

// Each address has a connection quota. A connection beyond it is served but stays pending until one
// of its requests is admitted, for an identity with its own quota or for an operator. Nodes are
// exempt.
func TestClientsMax(t *testing.T) {
	withPipePort(t, Options{clientsMax: 2, pendingMax: 2}, func(t *testing.T, p *Port, l *pipeListener) {
		resp, nodes := p.Listener(RESP), p.NodeListener()
		var peers []net.Conn
		connect := func() *conn {
			nc := l.dial()
			if _, err := io.WriteString(nc, "*1\r\n"); err != nil {
				t.Fatal(err)
			}
			peers = append(peers, nc)
			served, err := resp.Accept()
			require.NoError(t, err)
			return served.(*conn)
		}
		first, second := connect(), connect()
		if err := second.Usage().Admit(second.address, usage.Urgent); !errors.Is(err, lockapi.ErrOverloaded) ||
			p.Stats().Clients != 1 {
			t.Errorf("got %v, %+v; want ErrOverloaded, and one client", err, p.Stats())
		}
		if err := second.Usage().Admit(second.address, usage.Operator); err != nil || p.Stats().Clients != 1 {
			t.Errorf("for an operator's request it stays pending: %v, %+v", err, p.Stats())
		}
		if err := second.Usage().Admit("alice", usage.Urgent); err != nil || p.Stats().Clients != 2 {
			t.Errorf("another identity: %v, %+v", err, p.Stats())
		}
		third := connect()
		for range 2 { // each closes the oldest pending one, and no other
			connect()
		}
		synctest.Wait()
		if d := timeUntilClosed(peers[2]); d != 0 || p.Stats().Evicted != 1 ||
			third.Usage().Admit("bob", usage.Urgent) != nil {
			t.Errorf("the oldest pending one lived for %v; %+v", d, p.Stats())
		}
		_, _ = first.Close(), second.Close()
		if p.Stats().Clients != 0 {
			t.Errorf("got %+v; want no client", p.Stats())
		}
		node := l.dial()
		if _, err := io.WriteString(node, "LKD1R"); err != nil {
			t.Error(err)
		}
		if _, err := nodes.Accept(); err != nil || p.Stats().Clients != 0 {
			t.Errorf("got %v, %+v; want a node's connection that does not count as a client", err, p.Stats())
		}
		for _, nc := range append(peers, node) {
			_ = nc.Close()
		}
	})
}

// A flood of silent connections from one address evicts its own, not a new one from another
// address.
func TestFloodClosesItsOwn(t *testing.T) {
	var p pendingConns
	modest := &conn{address: "10.0.0.1"}
	p.add(modest, 8)
	for range 100 {
		if p.add(&conn{address: "10.0.0.2"}, 8) == modest {
			t.Fatal("the only one of its address was closed")
		}
	}
}

// Connections beyond the backlog are refused, and those in it are closed with their listener.
func TestBacklog(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, p *Port, l *pipeListener) {
		resp := p.Listener(RESP)
		var waiting []net.Conn
		for range ListenerBacklog {
			nc := l.dial()
			_, _ = io.WriteString(nc, "*1\r\n")
			waiting = append(waiting, nc)
		}
		synctest.Wait()
		over := l.dial()
		_, _ = io.WriteString(over, "*1\r\n")
		if text, _ := io.ReadAll(over); !strings.HasPrefix(string(text), "-LOADING ") {
			t.Errorf("got %q; want a text that starts with %q", text, "-LOADING ")
		}
		if s := p.Stats(); s.Clients != ListenerBacklog {
			t.Errorf("got %+v; want a full backlog", s)
		}
		assert.NoError(t, resp.Close())
		assert.ErrorIs(t, resp.Close(), net.ErrClosed)
		for _, nc := range waiting {
			if d := timeUntilClosed(nc); d != 0 {
				t.Errorf("closed after %v", d)
			}
		}
		late := l.dial()
		_, _ = io.WriteString(late, "*1\r\n")
		if text, _ := io.ReadAll(late); !strings.HasPrefix(string(text), "-LOADING ") {
			t.Errorf("got %q; want a text that starts with %q", text, "-LOADING ")
		}
		if s := p.Stats(); s.Clients != 0 || s.Refused != 2 {
			t.Errorf("got %+v; want no client, and 2 refused", s)
		}
	})
}

// Close promptly closes what belongs to the port, and nothing else.
func TestClose(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, p *Port, l *pipeListener) {
		resp, nodes := p.Listener(RESP), p.NodeListener()
		silent, served, node := l.dial(), l.dial(), l.dial()
		_, _ = io.WriteString(served, "*1\r\n")
		_, _ = io.WriteString(node, "LKD1R")
		mine, err := resp.Accept()
		require.NoError(t, err)
		unauthenticated, err := nodes.Accept()
		require.NoError(t, err)
		accepting := make(chan error)
		go func() { _, err := resp.Accept(); accepting <- err }()
		synctest.Wait()
		assert.NoError(t, p.Close())
		assert.ErrorIs(t, <-accepting, net.ErrClosed)
		if timeUntilClosed(silent) != 0 || timeUntilClosed(node) != 0 {
			t.Error("a pending connection was still open after Close")
		}
		go func() { _, _ = io.WriteString(mine, "still here"); _ = mine.Close() }()
		if text, _ := io.ReadAll(io.LimitReader(served, 100)); !strings.Contains(string(text), "still here") {
			t.Errorf("got %q; want a text with %q", text, "still here")
		}
		_, _, _ = silent.Close(), served.Close(), unauthenticated.Close()
		_ = node.Close()
		_ = p.Close() // a second Close does nothing
	})
}

// The port survives a temporary lack of file descriptors and logs it once.
func TestAcceptFailures(t *testing.T) {
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	withPipePort(t, Options{Logger: logger}, func(t *testing.T, p *Port, l *pipeListener) {
		resp := p.Listener(RESP)
		for range 12 {
			l.failures <- errors.New("too many open files")
		}
		nc := l.dial()
		_, _ = io.WriteString(nc, "*1\r\n")
		got, err := resp.Accept()
		require.NoError(t, err)
		_, _ = nc.Close(), got.Close()
		l.failures <- errors.New("once more") // Close must not wait for the pause after it
		synctest.Wait()
	})
	if n := strings.Count(log.String(), "too many open files"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, &log)
	}
}

// A client that is evicted while it is passed to its listener is counted correctly and closed.
func TestEvictionRace(t *testing.T) {
	p := openPort(t, Options{pendingMax: 1})
	resp := p.Listener(RESP)
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			nc, err := resp.Accept()
			if err != nil {
				return
			}
			_ = nc.Close()
		}
	})
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for range 50 {
				nc, err := net.Dial("tcp", p.Addr().String())
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = io.WriteString(nc, "*1\r\n")
				_, _ = io.Copy(io.Discard, nc)
				_ = nc.Close()
			}
		})
	}
	clients.Wait()
	_ = p.Close()
	accepting.Wait()
	if s := p.Stats(); s.Clients != 0 || s.Accepted != 400 {
		t.Errorf("got %+v; want 400 accepted connections, all closed", s)
	}
}

func TestInvalidAddress(t *testing.T) {
	if _, err := Listen("no such address", Options{}); err == nil {
		t.Error("no error for an invalid address")
	}
}
