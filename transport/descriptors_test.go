//go:build unix

package transport

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
)

// limitDescriptors lets this process open only as many further descriptors until the test ends. It
// returns the limit.
func limitDescriptors(t *testing.T, more int) (limit int) {
	t.Helper()
	var before unix.Rlimit
	require.NoError(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &before))
	open, known := openDescriptors()
	if !known {
		t.Fatal("open descriptors cannot be counted")
	}
	low := before
	low.Cur = uint64(open + more)
	require.NoError(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &low))
	t.Cleanup(func() {
		assert.NoError(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &before))
	})
	return open + more
}

func TestDescriptorLevel(t *testing.T) {
	for _, c := range []struct {
		limit, open int
		want        descriptorLevel
	}{
		{64, 10, levelNormal}, {64, 32, levelNormal}, {64, 33, levelLow}, {64, 48, levelLow}, {64, 49, levelCritical},
		{64, 64, levelCritical},
		{1024, 960, levelNormal}, {1024, 961, levelLow}, {1024, 1009, levelCritical}, {10, 3, levelCritical},
		{1 << 30, 1 << 20, levelNormal},
	} {
		if got := levelFor(c.limit, c.open); got != c.want {
			t.Errorf("%d of %d descriptors in use: level %d, want %d", c.open, c.limit, got, c.want)
		}
	}
}

// Silent connections leave descriptors for nodes: a new connection replaces the oldest silent one,
// and a node and a client can still connect.
func TestSilentConnectionsLeaveDescriptors(t *testing.T) {
	var log bytes.Buffer
	_ = limitDescriptors(t, 150)
	p := openPort(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), sniffTimeout: time.Hour})
	nodes, clients := p.NodeListener(), p.Listener(RESP)
	// Each connection takes two descriptors, because both ends are in this process. The silent
	// connections never use up those that are reserved for nodes.
	var gone atomic.Uint64
	first := make(chan struct{})
	for i := uint64(0); p.Stats().Evicted < 20; i++ {
		if i > 200 {
			t.Fatalf("%d connections were accepted: %+v", i, p.Stats())
		}
		nc := dialAndSend(t, p, "")
		go func() {
			_, _ = io.Copy(io.Discard, nc)
			_ = nc.Close()
			gone.Add(1)
			if i == 0 {
				close(first)
			}
		}()
		// Wait for connections that are being accepted or closed: they have descriptors that the
		// port does not count.
		for s := p.Stats(); s.Accepted <= i || gone.Load() < s.Evicted; s = p.Stats() {
			runtime.Gosched()
		}
	}
	<-first // the oldest connection is closed
	for protocol, listener := range map[string]net.Listener{nodeMagic + "R": nodes, "*1": clients} {
		_ = dialAndSend(t, p, protocol)
		if nc, err := listener.Accept(); err != nil {
			t.Error(err)
		} else {
			t.Cleanup(func() { _ = nc.Close() })
		}
	}
	if s := p.Stats(); s.Refused != 0 || s.Clients != 1 {
		t.Errorf("got %+v; want one client, and none refused", s)
	}
	_ = p.Close()
	for _, message := range []string{"the open file limit restricts", "near its open file limit"} {
		if strings.Count(log.String(), message) != 1 {
			t.Errorf("%q is not logged once:\n%s", message, &log)
		}
	}
}

// Many clients leave descriptors for nodes: the next client is refused with an error of its
// protocol, and a node can still connect.
func TestClientsLeaveDescriptors(t *testing.T) {
	_ = limitDescriptors(t, 150)
	p := openPort(t, Options{})
	nodes, clients := p.NodeListener(), p.Listener(RESP)
	for refused := false; !refused; refused = p.Stats().Refused > 0 {
		nc := dialAndSend(t, p, "*1")
		answer := make(chan string, 1)
		go func() {
			text, _ := io.ReadAll(nc)
			answer <- string(text)
		}()
		if p.Stats().Clients > 100 {
			t.Fatalf("all clients were accepted: %+v", p.Stats())
		}
		in := make(chan net.Conn, 1)
		go func() {
			if nc, err := clients.Accept(); err == nil {
				in <- nc
			}
		}()
		select {
		case nc := <-in:
			t.Cleanup(func() { _ = nc.Close() })
		case text := <-answer:
			if !strings.HasPrefix(text, "-LOADING") {
				t.Fatalf("the client got %q; want -LOADING", text)
			}
		}
	}
	_ = dialAndSend(t, p, nodeMagic+"R")
	_, err := nodes.Accept()
	assert.NoError(t, err)
	_ = p.Close()
}

// When the remaining descriptors are reserved for files, every new connection is closed.
func TestDescriptorsReservedForFiles(t *testing.T) {
	limit := limitDescriptors(t, 50)
	p := openPort(t, Options{sniffTimeout: time.Hour})
	for open := 0; open+DescriptorsForFiles/2 < limit; open, _ = openDescriptors() {
		file, err := os.Open(os.DevNull)
		require.NoError(t, err)
		t.Cleanup(func() { _ = file.Close() })
	}
	nc := dialAndSend(t, p, "")
	require.NoError(t, nc.SetDeadline(time.Now().Add(kit.WaitTimeout)))
	_, err := io.ReadAll(nc)
	assert.NoError(t, err)
	if s := p.Stats(); s.Refused != 1 {
		t.Errorf("got %+v; want one refused connection", s)
	}
}
