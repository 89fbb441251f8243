package forward

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// A frame is small enough to be decoded by the other end, however small its items are.
func TestFramesRespectTheirLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		s := newStream(&transport.Conn{Conn: here}, clustertest.Clock())
		n := fsm.CommandsMax + 100
		for i := range n {
			c := clustertest.Renewal(1, api.Seq(i+1))
			s.Put(c.Op, c.Session, api.AppendCommand(nil, c))
		}
		s.sendFrame(framePing, appendNumbers(nil, 7))
		s.sendFrame(framePing, appendNumbers(nil, 7))
		r := transport.NewFrameReader(there)
		next := api.Seq(1)
		for next <= api.Seq(n) {
			kind, body, err := r.Read()
			if err != nil || kind != frameCommands {
				t.Fatalf("kind %d, %v", kind, err)
			}
			commands, _, err := fsm.DecodeCommands(body, nil, nil)
			require.NoError(t, err)
			for i := range commands {
				if commands[i].Seq != next {
					t.Fatalf("seq %d, want %d", commands[i].Seq, next)
				}
				next++
			}
		}
		for range 2 {
			if kind, _, err := r.Read(); err != nil || kind != framePing {
				t.Errorf("kind %d, %v", kind, err)
			}
		}
		s.close()
		if s.Put(api.OpRenew, 1, nil) {
			t.Error("a closed stream took a command")
		}
		if _, _, err := r.Read(); !errors.Is(err, io.EOF) {
			t.Errorf("got %v; want io.EOF", err)
		}
	})
}

// If a node does not read, its stream is closed, so that it does not use up memory.
func TestStreamToAStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer there.Close()
		s := newStream(&transport.Conn{Conn: here}, clustertest.Clock())
		raw := make([]byte, 64<<10)
		for i := 0; s.Put(api.OpRelease, 1, raw); i++ {
			if i > 3*streamBytesMax/len(raw) {
				t.Fatal("takes without end")
			}
		}
		<-s.done
	})
}

// serving starts a Server with one stream from another node.
func serving(
	t *testing.T, propose func(*Stream, []fsm.Encoded) bool,
) (f *Server, send *transport.FrameWriter, receive *transport.FrameReader, end func() error) {
	f = NewServer(ServerOptions{
		Self: "self", Now: clustertest.Clock(), HeartbeatTimeout: time.Second, Members: new(member.Table),
		Propose: propose,
		Machine: appliedUpTo(7), Reading: func() clock.Reading { return clock.Reading{Index: 3, Time: 7} },
		MajorityClock: func() api.WallTime { return 9 },
	})
	readIndex := func() Committed { return Committed{Index: 9, Term: 3, Now: 7} }
	f.Members.SetRaft(clustertest.StoppedRaft(t, raft.Server{ID: member.Ref{ID: "peer"}.Server()}))
	here, there := net.Pipe()
	over := make(chan error, 1)
	go func() {
		over <- f.Serve(t.Context(), &transport.Conn{Conn: here, Peer: transport.Identity{ID: "peer"}}, readIndex)
	}()
	return f, transport.NewFrameWriter(there), transport.NewFrameReader(there), func() error {
		there.Close()
		return <-over
	}
}

// A node is removed while its stream is open.
func TestOnlyMembersAreServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, send, receive, end := serving(t, func(*Stream, []fsm.Encoded) bool { return true })
		_ = send.Write(framePing, appendNumbers(nil, 7))
		if _, _, err := receive.Read(); err != nil || f.Applied()["peer"] != 7 ||
			len(f.Alive()) != 1 {
			t.Errorf("a member: %v, %v", f.Applied(), err)
		}
		if !f.CaughtUp("peer") || f.CaughtUp("other") {
			t.Error("the wrong node is caught up")
		}
		f.Members.SetRaft(clustertest.StoppedRaft(t))
		if len(f.Applied())+len(f.Alive()) > 0 || f.CaughtUp("peer") {
			t.Error("it counts as alive")
		}
		_ = send.Write(framePing, appendNumbers(nil, 7))
		if kind, _, err := receive.Read(); err == nil {
			t.Errorf("answered with %d", kind)
		}
		if err := end(); err == nil || !strings.Contains(err.Error(), "is not a member") {
			t.Errorf("its stream ends with %v", err)
		}
	})
}

func TestServerRefusesWithoutLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, send, receive, end := serving(t, func(*Stream, []fsm.Encoded) bool { return false })
		_ = send.Write(frameCommands, api.AppendCommand(nil, clustertest.Release(1, 1)))
		if kind, _, err := receive.Read(); err != nil || kind != frameRefused {
			t.Errorf("kind %d, %v", kind, err)
		}
		_ = send.Write(framePing, appendNumbers(nil, 7))
		kind, body, err := receive.Read()
		got, bad := decodePong(body)
		require.NoError(t, errors.Join(err, bad))
		require.Equal(t, framePong, kind)
		require.Equal(t, pong{clock.Reading{Index: 3, Time: 7}, 9, []string{"peer", "self"}}, got)
		if got := f.Applied(); len(got) != 1 || got["peer"] != 7 {
			t.Errorf("who has applied what: %v", got)
		}
		_ = send.Write(framePing, appendNumbers(nil, 3)) // it has come back with an empty disk
		if _, _, err := receive.Read(); err != nil || f.Applied()["peer"] != 3 {
			t.Errorf("who has applied what after a loss: %v, %v", f.Applied(), err)
		}
		f.RefuseAll()
		if kind, _, err := receive.Read(); err != nil || kind != frameRefused {
			t.Errorf("kind %d, %v", kind, err)
		}
		time.Sleep(2 * time.Second)
		if got := f.Applied(); len(got) != 0 {
			t.Errorf("%v after two heartbeat timeouts of silence", got)
		}
		if got := f.Alive(); len(got) != 0 {
			t.Errorf("%q alive after two heartbeat timeouts of silence", got)
		}
		time.Sleep(forgetAfter * time.Second)
		f.Alive()
		if len(f.contacts) != 0 {
			t.Error("remembered forever")
		}
		_ = end()
		over, stop := context.WithCancel(t.Context())
		stop()
		late, _ := net.Pipe()
		if err := f.Serve(over, &transport.Conn{Conn: late}, nil); err == nil {
			t.Error("serves after the close")
		}
	})
}

func TestServerClosesInvalidStreams(t *testing.T) {
	for name, frame := range map[string]struct {
		kind transport.FrameType
		body []byte
	}{
		"commands that do not decode": {frameCommands, []byte{1, 2, 3}},
		"a frame of a leader":         {frameOutcomes, nil},
		"an unknown frame":            {99, nil},
		"a ping without an index":     {framePing, nil},
		"a ping with more":            {framePing, []byte{1, 2}},
		"a read without an ID":        {frameRead, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, send, receive, end := serving(t, func(*Stream, []fsm.Encoded) bool { return false })
				_ = send.Write(frame.kind, frame.body)
				if _, _, err := receive.Read(); !errors.Is(err, io.EOF) {
					t.Errorf("got %v; want io.EOF", err)
				}
				if err := end(); err == nil {
					t.Error("ended without a reason")
				}
			})
		})
	}
}

// A node that does not lead refuses a frame as a whole, malformed commands included: the leader may
// know a command that this node does not, and may have executed it.
func TestOnlyTheLeaderRejectsMalformedCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, send, receive, end := serving(t, func(*Stream, []fsm.Encoded) bool { return false })
		malformed := &api.Command{Op: api.OpExtend, Session: 1, Seq: 1}
		_ = send.Write(frameCommands, api.AppendCommand(nil, malformed))
		if kind, _, err := receive.Read(); err != nil || kind != frameRefused {
			t.Errorf("kind %d, %v", kind, err)
		}
		_ = end()
	})
}

// The leader rejects malformed commands itself, and proposes the rest.
func TestServerChecksWhatItProposes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var proposed []fsm.Encoded
		leads := true
		_, send, receive, end := serving(t, func(_ *Stream, commands []fsm.Encoded) bool {
			proposed = append(proposed, commands...)
			return leads
		})
		bad := &api.Command{Op: api.OpExtend, Session: 1, Seq: 1}
		_ = send.Write(frameCommands, api.AppendCommand(api.AppendCommand(nil, bad), clustertest.Release(1, 2)))
		kind, body, err := receive.Read()
		if err != nil || kind != frameOutcomes {
			t.Fatalf("kind %d, %v", kind, err)
		}
		var o api.Outcome
		if rest, at, err := takeOutcome(body, &o); err != nil || len(rest) != 0 ||
			at != (tag{sum: api.Sum(api.AppendCommand(nil, bad))}) || o.Key != bad.Key() ||
			o.Result.Status != api.StatusInvalid {
			t.Errorf("got %+v, %v; want StatusInvalid for the malformed command", o, err)
		}
		synctest.Wait() // the response is sent before the other commands arrive
		if len(proposed) != 1 || !bytes.Equal(proposed[0].Raw, api.AppendCommand(nil, clustertest.Release(1, 2))) {
			t.Errorf("proposed %+v, want one command", proposed)
		}
		leads = false
		_ = send.Write(frameCommands, api.AppendCommand(nil, clustertest.Release(1, 3)))
		if kind, _, err := receive.Read(); err != nil || kind != frameRefused {
			t.Errorf("kind %d, %v", kind, err)
		}
		_ = end()
	})
}

// A node of a newer version forwards a command that this leader does not know. If it were proposed
// and committed, every node of this version would stop at that entry, and again after each restart.
// So the stream is closed, and no command of that frame is proposed.
func TestANewerCommandIsNotProposed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, send, receive, end := serving(t, func(_ *Stream, commands []fsm.Encoded) bool {
			t.Errorf("proposed %+v", commands)
			return true
		})
		newer := api.Command{Op: math.MaxUint8, Session: 1, Seq: 1, Mark: 1}
		_ = send.Write(frameCommands, api.AppendCommand(api.AppendCommand(nil, clustertest.Release(1, 2)), &newer))
		if kind, _, err := receive.Read(); !errors.Is(err, io.EOF) {
			t.Errorf("answered with a frame of kind %d, %v", kind, err)
		}
		if err := end(); !errors.Is(err, api.ErrCorrupt) {
			t.Errorf("the stream ended with %v", err)
		}
	})
}

func TestPongDecodes(t *testing.T) {
	for _, bad := range [][]byte{
		nil, {0x80}, {1}, {1, 1}, {1, 0x80}, {1, 1, 1, 0}, {1, 1, 1, 2, 'a'}, {1, 1, 1, 1, 'a', 9}, make([]byte, 300),
		appendNumbers(nil, 1, 1<<63, 1), appendNumbers(nil, 1, 1, 1<<63),
	} {
		if got, err := decodePong(bad); err == nil {
			t.Errorf("%v is %v", bad, got)
		}
	}
	sent := pong{clock.Reading{Index: 300, Time: 1 << 40}, 1 << 60, []string{"a", "node-2"}}
	got, err := decodePong(appendPong(nil, sent))
	require.NoError(t, err)
	require.Equal(t, sent, got)
}

// A release lies in the socket of a paused leader, while its client retries through another node.
//
//fault:stale-frame-proposed
func TestCommandsAfterSilenceAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proposed := 0
		_, send, _, end := serving(t, func(_ *Stream, commands []fsm.Encoded) bool {
			proposed += len(commands)
			return true
		})
		for _, silence := range []time.Duration{2 * time.Second, 2 * time.Second, 3 * time.Second} {
			time.Sleep(silence)
			_ = send.Write(frameCommands, api.AppendCommand(nil, clustertest.Release(1, 1)))
		}
		if err := end(); proposed != 2 {
			t.Errorf("%d commands were proposed, and the stream ended with %v", proposed, err)
		}
	})
}

// The limit applies to the backlog, not to everything that a stream has ever carried.
func TestWrittenFramesLeaveTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		s := newStream(&transport.Conn{Conn: here}, clustertest.Clock())
		defer s.close()
		s.size = streamBytesMax
		frames := transport.NewFrameReader(there)
		for range 2 {
			require.True(t, s.Put(api.OpRelease, 1, []byte{1}), "the stream is closed, although its reader keeps up")
			_, _, err := frames.Read()
			require.NoError(t, err)
		}
	})
}

// The leader learns of both silent and ended streams, so that it can skip their nodes' waiters.
func TestConnectedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _, _, end := serving(t, nil)
		want := func(connected string, open int, ended uint64) {
			t.Helper()
			synctest.Wait()
			if ids, n := f.Connected(); strings.Join(ids, " ") != connected || f.Count() != open || n != ended {
				t.Errorf("%q are connected, with %d open streams and %d ended ones", ids, f.Count(), n)
			}
		}
		want("peer", 1, 0)
		time.Sleep(silenceMax*f.HeartbeatTimeout + 1)
		want("", 1, 0)
		_ = end()
		want("", 0, 1)
	})
}
