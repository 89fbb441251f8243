package hashilog

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

func TestDispensablePeerIsNoWarning(t *testing.T) {
	var out bytes.Buffer
	l := NewForRaft(slog.New(slog.NewTextHandler(&out, nil)), func(r member.Ref) bool { return r.ID == "standby" })
	for id, want := range map[string]bool{"standby": false, "voter": true} {
		at := member.ServerAddress{Ref: member.Ref{ID: id, Instance: member.Instance{Lo: 1}}, Address: "127.0.0.1:1"}
		for _, peer := range []any{at.Raft(), at.Server(), raft.Server{ID: at.Server(), Address: at.Raft()}} {
			l.Error("failed to appendEntries to", "peer", peer, "error", io.EOF)
		}
		if got := strings.Contains(out.String(), id); got != want {
			t.Errorf("got %q; want a warning of the voter only", &out)
		}
	}
}

func TestLogger(t *testing.T) {
	var out bytes.Buffer
	level := new(slog.LevelVar)
	to := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{
		Level: level,
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
	l := New(to)
	want := func(line string) {
		t.Helper()
		if got := strings.TrimSuffix(out.String(), "\n"); got != line {
			t.Errorf("%s\nwant %s", got, line)
		}
		out.Reset()
	}

	level.Set(slog.LevelDebug)
	l.Info("hello", "n", 1, "f", hclog.Fmt("%d/%d", 1, 2), "empty", hclog.Format{}, "h", hclog.Hex(255), "o",
		hclog.Octal(8), "b", hclog.Binary(5), "q", hclog.Quote("x"))
	want(`level=DEBUG msg=hello n=1 f=1/2 empty="" h=0xff o=010 b=0b101 q="\"x\""`)
	l.Warn("w")
	want(`level=DEBUG msg=w`)
	l.Error("e")
	want(`level=ERROR msg=e`)
	l.Debug("d")
	want(`level=DEBUG msg=d`)
	l.Trace("t")
	l.Log(hclog.NoLevel, "n")
	want(`level=DEBUG msg=n`)

	named := l.Named("raft").Named("net").With("node", "n1")
	named.Info("m", "k", "v")
	want(`level=DEBUG msg="raft.net: m" node=n1 k=v`)
	named.With("term", 2).ResetNamed("x").Info("m")
	want(`level=DEBUG msg="x: m" node=n1 term=2`)

	level.Set(slog.LevelInfo)
	named.Warn("below Error")
	level.Set(LevelTrace)
	l.Trace("t")
	want(`level=DEBUG-4 msg=t`)
	level.Set(slog.LevelDebug)
	l.StandardLogger(nil).Print("line\n")
	want(`level=DEBUG msg=line`)
}

// An unreachable peer produces one line per minute. A stream that ends normally produces none.
func TestRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		s := &sink{to: slog.New(slog.NewTextHandler(&out, nil)).With("node", "n1"), repeats: NewRepeats()}
		l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
		l.RegisterSink(s)
		lines := func(want int, contain ...string) {
			t.Helper()
			if got := strings.Count(out.String(), "\n"); got != want {
				t.Errorf("%d lines, want %d:\n%s", got, want, out.String())
			}
			for _, text := range contain {
				if strings.Count(out.String(), text) != want {
					t.Errorf("not in each line: %s\n%s", text, out.String())
				}
			}
			out.Reset()
		}
		at := member.ServerAddress{Ref: member.Ref{ID: "n2"}, Address: "127.0.0.1:2"}
		n2 := raft.Server{ID: at.Server(), Address: at.Raft()}
		refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
		lost := func() {
			l.Error("failed to appendEntries to", "peer", n2, "error", refused)
			l.Error("failed to pipeline appendEntries", "peer", n2, "error", io.EOF)
			l.Named("raft").Error("failed to heartbeat to", "peer", n2.Address, "backoff time", time.Second, "error", refused)
			l.With("a", 1).Error("failed to make requestVote RPC", "target", n2, "error", refused)
		}
		lost()
		lines(1, "level=WARN", "node=n1", "n2 at 127.0.0.1:2")
		time.Sleep(repeatAfter - time.Second)
		lost()
		lines(0)
		time.Sleep(2 * time.Second)
		lost()
		lines(1)

		l.Error("failed to heartbeat to", "peer", raft.ServerAddress("127.0.0.1:3"), "error", refused)
		l.Error("failed to append to logs", "error", errors.New("disk"))
		l.Error("failed to append to logs", "error", errors.New("disk"))
		l.Error("got unexpected command", "command", hclog.Fmt("%#v", n2))
		if strings.Contains(out.String(), "{") || strings.Count(out.String(), "level=ERROR") != 2 {
			t.Errorf("got %v; want two error lines without braces", out.String())
		}
		lines(3, "node=n1")

		l.Error("failed to decode incoming command", "error", raft.ErrTransportShutdown)
		l.Error("failed to decode incoming command", "error", errors.New("read: use of closed network connection"))
		l.Error("failed to flush response", "error", &net.OpError{Op: "write", Err: syscall.EPIPE})
		l.Error("failed to appendEntries to", "peer", n2, "error", net.ErrClosed)
		l.Error("failed to appendEntries to", "peer", n2, "error", Expected("not yet"))
		l.Error("peer has newer term, stopping replication", "peer", n2)
		l.Warn("heartbeat timeout reached, starting election", "last-leader-addr", "")
		l.Info("election won", "term", 2)
		lines(0)

		for i := range 10 * repeatsMax {
			l.Error("failed to heartbeat to", "peer", raft.ServerAddress(strconv.Itoa(i)), "error", refused)
		}
		lines(10 * repeatsMax)
		if n := len(s.repeats.last); n > repeatsMax {
			t.Errorf("%d remembered", n)
		}
	})
}
