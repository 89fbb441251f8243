package raftpatch

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// testAddress returns a test node's address. All nodes share one HOST:PORT.
func testAddress(id string) member.ServerAddress {
	return member.ServerAddress{Ref: member.Ref{ID: id}, Address: "10.0.0.1:7600"}
}

// newTransports returns transports of nodes that can reach each other.
func newTransports(t *testing.T, ids ...string) (all []*Transport) {
	t.Helper()
	byID, unknown, no := make(map[string]*Transport), func() uint64 { return 0 }, func() bool { return false }
	for _, id := range ids {
		byID[id] = New(Options{
			Self: testAddress(id),
			Locate: func(id raft.ServerID) (member.ServerAddress, bool) {
				return member.ServerAddress{Ref: member.ParseRef(string(id)), Address: "10.0.0.1:7600"}, true
			},
			Members: new(member.Table), Storage: new(testStorage),
			Dial: func(_ context.Context, to member.ServerAddress) (*transport.Conn, error) {
				here, there := net.Pipe()
				byID[to.ID].Offer(&transport.Conn{Conn: there, Kind: transport.KindRaft, Peer: transport.Identity{ID: id}})
				return &transport.Conn{Conn: here, Kind: transport.KindRaft, Peer: transport.Identity{ID: to.ID}}, nil
			},
			CommitIndex: unknown, LastIndex: unknown,
			Leads:     func(uint64) bool { return true },
			Leader:    func() (uint64, raft.ServerID, raft.ServerAddress) { return 0, "", "" },
			Misplaced: no, Lost: func(raft.ServerID) {},
			Timeout: clustertest.Timeout, HeartbeatTimeout: clustertest.Timeout, Logger: slog.New(slog.DiscardHandler),
		})
		setMembers(t, byID[id], voters(ids...)...)
		all = append(all, byID[id])
		t.Cleanup(func() { byID[id].Close() })
	}
	return all
}

// voters returns the nodes as voting members.
func voters(ids ...string) (servers []raft.Server) {
	for _, id := range ids {
		servers = append(servers, raft.Server{ID: testAddress(id).Server(), Address: testAddress(id).Raft()})
	}
	return servers
}

func nonVoter(id string) raft.Server {
	return raft.Server{ID: testAddress(id).Server(), Address: testAddress(id).Raft(), Suffrage: raft.Nonvoter}
}

func heartbeatOf(leader string, term uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: 3, ID: []byte(testAddress(leader).Server()), Addr: []byte(leader + ":1"),
		}, Term: term,
	}
}

// raft#695: a heartbeat must not overtake what the main loop is doing.
func TestHeartbeatsGoThroughTheMainLoop(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	beside := make(chan struct{}, 1)
	b.SetHeartbeatHandler(func(rpc raft.RPC) {
		beside <- struct{}{}
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	})
	beat := func() chan error {
		sent := make(chan error, 1)
		go func() {
			sent <- a.AppendEntries(testAddress("b").Server(), b.LocalAddr(), heartbeatOf("a", 7),
				new(raft.AppendEntriesResponse))
		}()
		return sent
	}
	sent := beat()
	select {
	case rpc := <-b.Consumer():
		if rpc.Command.(*raft.AppendEntriesRequest).Term != 7 {
			t.Errorf("got %v; want the request of term 7", rpc.Command)
		}
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	case <-beside:
		t.Error("handled on the connection's goroutine")
	}
	require.NoError(t, <-sent)

	// raft's own transport shows the fault that this test looks for.
	b.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		beside <- struct{}{}
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	})
	sent = beat()
	<-beside
	require.NoError(t, <-sent)
}

func TestRaftTransportCloses(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	if a.LocalAddr() != a.layer.Self.Raft() || a.layer.Addr().Network() != "tcp" {
		t.Fatalf("got %v; want the node's Raft address, over TCP", a.LocalAddr())
	}
	out, err := a.layer.Dial(b.LocalAddr(), time.Second)
	require.NoError(t, err)
	closed := make(chan error, 1)
	go func() { _, err := out.Read(make([]byte, 1)); closed <- err }()
	require.NoError(t, errors.Join(b.Close(), b.Close()))
	if err := <-closed; err == nil {
		t.Fatal("the peer does not notice")
	}
	if _, err := b.layer.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Fatalf("got %v; want ErrClosed", err)
	}
	if _, err := b.layer.Dial(a.LocalAddr(), time.Second); err == nil {
		t.Fatal("dialed after Close")
	}
	require.NoError(t, out.Close())
	// Streams that are offered too late, or while too many wait, are closed.
	one, other := net.Pipe()
	b.Offer(&transport.Conn{Conn: one})
	if _, err := other.Read(make([]byte, 1)); err == nil {
		t.Fatal("left open")
	}
}

// A member moves while it has several streams, as usual: for entries, heartbeats and votes, in both
// directions. The process at its old address must receive nothing more on any of them. Other
// members' streams stay open.
func TestAllStreamsOfAMemberClose(t *testing.T) {
	three := newTransports(t, "a", "b", "c")
	a := three[0]
	dial := func(from, to *Transport) {
		t.Helper()
		if _, err := from.layer.Dial(to.LocalAddr(), time.Second); err != nil {
			t.Fatal(err)
		}
	}
	for range raftPool {
		dial(a, three[1])
		dial(three[1], a)
		dial(a, three[2])
	}
	open := make(map[raft.ServerID][]*raftStream)
	for s := range a.layer.Streams.open {
		open[s.peer] = append(open[s.peer], s)
	}
	moved, other := testAddress("b").Ref, testAddress("c").Ref
	if len(open[moved.Server()]) != 2*raftPool || len(open[other.Server()]) != raftPool {
		t.Fatalf("got %v; want both directions for the moved member, and one for the other", open)
	}
	for s := range a.layer.Streams.open {
		s.boot = api.Nonce{Hi: 1}
	}
	a.CloseStreams(moved, api.Nonce{Hi: 1})
	for _, s := range open[moved.Server()] {
		require.NoError(t, s.SetDeadline(time.Time{}), "a stream with the process that goes on")
	}
	a.CloseStreams(moved, api.Nonce{Hi: 2})
	for peer, streams := range open {
		for _, s := range streams {
			// A closed stream refuses a deadline.
			if err := s.SetDeadline(time.Time{}); (err != nil) != (peer == moved.Server()) {
				t.Errorf("a stream with %s: %v", peer, err)
			}
		}
	}
}

func TestRaftTransportIsFull(t *testing.T) {
	layer := newStreamLayer(Options{Timeout: time.Second}) // no stream is accepted
	var refused net.Conn
	for range raftBacklog + 1 {
		one, other := net.Pipe()
		layer.offer(&transport.Conn{Conn: one})
		refused = other
	}
	if _, err := refused.Read(make([]byte, 1)); err == nil {
		t.Fatal("left open")
	}
	if len(layer.Streams.open) != raftBacklog {
		t.Fatalf("got %v; want %v", len(layer.Streams.open), raftBacklog)
	}
	layer.Close()
}

// The stream to a peer that no longer reads is closed after the timeout of one request, even during
// a snapshot with a much longer deadline.
func TestRaftStreamGivesUp(t *testing.T) {
	layer := newStreamLayer(Options{Timeout: time.Millisecond})
	defer layer.Close()
	one, other := net.Pipe()
	defer other.Close()
	s := layer.add(&transport.Conn{Conn: one}, false)
	require.NoError(t, s.SetDeadline(time.Now().Add(time.Hour)))
	_, err := s.Write([]byte("a part of a snapshot"))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NoError(t, s.Close())
	if _, err := s.Write(nil); err == nil {
		t.Fatal("wrote after Close")
	}
}

// A former leader's pool is full of streams to a node that has since restarted.
//
//fault:dead-stream-costs-a-vote
func TestDeadStreamsCostNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		restart := func() {
			var beats []raft.RPC
			for range raftPool {
				heartbeat(a, b, heartbeatOf("a", 7))
				beats = append(beats, <-b.Consumer())
			}
			for _, rpc := range beats {
				rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
			}
			synctest.Wait()
			b.CloseStreams(testAddress("a").Ref, api.Nonce{})
		}
		respond := func(response any) {
			select {
			case rpc := <-b.Consumer():
				rpc.Respond(response, nil)
			case <-t.Context().Done():
			}
		}
		id, at := testAddress("b").Server(), b.LocalAddr()
		restart()
		go respond(&raft.RequestPreVoteResponse{})
		require.NoError(t, a.RequestPreVote(id, at, &raft.RequestPreVoteRequest{Term: 8}, new(raft.RequestPreVoteResponse)))
		restart()
		go respond(&raft.RequestVoteResponse{})
		require.NoError(t, a.RequestVote(id, at, &raft.RequestVoteRequest{Term: 8}, new(raft.RequestVoteResponse)))
	})
}

func TestUnreachableOrSlowVoterIsDialedOnce(t *testing.T) {
	for _, unreachable := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			a := newTransports(t, "a", "b")[0]
			dial, dials := a.layer.Options.Dial, 0
			a.layer.Options.Dial = func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error) {
				dials++
				if unreachable {
					return nil, errors.New("refused")
				}
				return dial(ctx, to)
			}
			b := testAddress("b")
			request := &raft.RequestVoteRequest{Term: 8}
			require.Error(t, a.RequestVote(b.Server(), b.Raft(), request, new(raft.RequestVoteResponse)))
			require.Equal(t, 1, dials, "unreachable: %t", unreachable)
		})
	}
}
