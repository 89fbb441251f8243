package raftpatch

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport"
)

const content = "the state"

func snapshotOf(leader string, term uint64) *raft.InstallSnapshotRequest {
	return &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{ID: []byte(testAddress(leader).Server())}, Term: term, Size: int64(len(content)),
	}
}

// heartbeat sends b a heartbeat. The returned channel is closed without a value if there is no
// response.
func heartbeat(from, b *Transport, q *raft.AppendEntriesRequest) <-chan raft.AppendEntriesResponse {
	answered := make(chan raft.AppendEntriesResponse, 1)
	go func() {
		defer close(answered)
		var a raft.AppendEntriesResponse
		if from.AppendEntries(testAddress("b").Server(), b.LocalAddr(), q, &a) == nil {
			answered <- a
		}
	}()
	return answered
}

// A readerAfter calls a function before its first Read.
type readerAfter struct {
	io.Reader
	first func()
}

func (r readerAfter) Read(b []byte) (int, error) {
	r.first()
	return r.Reader.Read(b)
}

func TestHeartbeatsWhileASnapshotIsInstalled(t *testing.T) {
	three := newTransports(t, "a", "b", "c")
	a, b, c := three[0], three[1], three[2]
	lives := func() {
		if got := <-heartbeat(a, b, heartbeatOf("a", 7)); got.Term != 7 || got.Success {
			t.Errorf("got %+v; want the response of a busy member in term 7", got)
		}
	}
	sent, taken := make(chan error, 1), make(chan struct{})
	go func() { // the snapshot arrives slowly
		sent <- a.InstallSnapshot(testAddress("b").Server(), b.LocalAddr(), snapshotOf("a", 7),
			new(raft.InstallSnapshotResponse),
			readerAfter{strings.NewReader(content), func() { <-taken; lives() }})
	}()
	install := <-b.Consumer()
	close(taken)
	if got, err := io.ReadAll(install.Reader); err != nil || string(got) != content {
		t.Errorf("got %q, %v; want %q", got, err, content)
	}
	later, other := heartbeat(a, b, heartbeatOf("a", 8)), heartbeat(c, b, heartbeatOf("c", 7))
	lives() // and the snapshot is restored slowly
	install.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
	assert.NoError(t, <-sent)
	var waited []raft.RPC
	for range 2 {
		select {
		case rpc := <-b.Consumer():
			waited = append(waited, rpc)
		case got := <-later:
			t.Fatalf("a later term: %+v", got)
		case got := <-other:
			t.Fatalf("another leader: %+v", got)
		}
	}
	for _, rpc := range waited {
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
	}
	<-later
	<-other
	// The installation is finished.
	answered := heartbeat(a, b, heartbeatOf("a", 7))
	rpc := <-b.Consumer()
	rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
	<-answered
}

func TestWhichHeartbeatsGetResponses(t *testing.T) {
	entries := heartbeatOf("a", 7)
	entries.Entries = []*raft.Log{{Index: 1, Term: 7}}
	commits := heartbeatOf("a", 7)
	commits.LeaderCommitIndex = 1
	follows := heartbeatOf("a", 7)
	follows.PrevLogEntry = 1
	for _, c := range []struct {
		what    string
		request any
		want    bool
	}{
		{"the leader's", heartbeatOf("a", 7), true},
		{"of a later term", heartbeatOf("a", 8), false},
		{"of an earlier term", heartbeatOf("a", 6), false},
		{"of another leader", heartbeatOf("c", 7), false},
		{"entries", entries, false},
		{"a commit", commits, false},
		{"a question for the log", follows, false},
		{"a vote", &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte("a")}, Term: 7}, false},
	} {
		if got := isHeartbeatFrom(termLeader{7, []byte(testAddress("a").Server())}, c.request); got != c.want {
			t.Errorf("%s: got %v; want %v", c.what, got, c.want)
		}
	}
}

// Raft by itself would resend the same snapshot indefinitely.
func TestSnapshotThatTakesLongerThanTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		sent := make(chan error, 1)
		go func() {
			sent <- a.InstallSnapshot(testAddress("b").Server(), b.LocalAddr(), snapshotOf("a", 7),
				new(raft.InstallSnapshotResponse), strings.NewReader(content))
		}()
		install := <-b.Consumer()
		if _, err := io.ReadAll(install.Reader); err != nil {
			t.Error(err)
		}
		for begun := time.Now(); time.Since(begun) < a.layer.Timeout*5/4; time.Sleep(a.layer.Timeout / 100) {
			<-heartbeat(a, b, heartbeatOf("a", 7))
		}
		install.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
		require.NoError(t, <-sent)
	})
}

// A read has its normal deadline, unless the peer installs a snapshot.
func TestRaftStreamWaitsForAnInstall(t *testing.T) {
	layer := newStreamLayer(Options{Timeout: time.Hour, Lost: func(raft.ServerID) {}})
	defer layer.Close()
	here, there := net.Pipe()
	defer there.Close()
	s := layer.add(&transport.Conn{Conn: here, Peer: transport.Identity{ID: "b"}}, false)
	late := func() {
		require.NoError(t, s.SetDeadline(time.Now()))
	}
	late()
	if _, err := s.Read(make([]byte, 1)); err == nil || !os.IsTimeout(err) {
		t.Fatalf("got %v; want a timeout", err)
	}
	layer.followers[testAddress("b").Server()] = followerState{working: time.Now().Add(-2 * time.Hour)}
	if _, err := s.Read(make([]byte, 1)); err == nil || !os.IsTimeout(err) {
		t.Fatalf("got %v; want a timeout", err)
	}
	layer.followers[testAddress("b").Server()] = followerState{working: time.Now()}
	late()
	go there.Write([]byte("!"))
	if n, err := s.Read(make([]byte, 1)); n != 1 || err != nil {
		t.Fatalf("got %v, %v; want one byte", n, err)
	}
}

// A slowConn accepts three bytes before each deadline.
type slowConn struct {
	net.Conn
	got bytes.Buffer
}

func (*slowConn) SetWriteDeadline(time.Time) error { return nil }

func (c *slowConn) Write(b []byte) (int, error) {
	if len(b) <= 3 {
		return c.got.Write(b)
	}
	c.got.Write(b[:3])
	return 3, os.ErrDeadlineExceeded
}

func TestRaftStreamWritesSlowly(t *testing.T) {
	slow := new(slowConn)
	s := &raftStream{Conn: slow, layer: newStreamLayer(Options{Timeout: time.Second})}
	if n, err := s.Write([]byte(content)); n != len(content) || err != nil || slow.got.String() != content {
		t.Fatalf("got %v, %v, %v; want the whole content written", n, err, slow.got.String())
	}
}

// A leader that vanishes while it sends a snapshot does not keep this node from voting.
func TestSnapshotOfALeaderThatVanishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		b.layer.Timeout = time.Millisecond
		back, end := context.WithTimeout(context.Background(), 10*time.Second)
		defer end()
		go a.InstallSnapshot(testAddress("b").Server(), b.LocalAddr(), snapshotOf("a", 7), new(raft.InstallSnapshotResponse),
			readerAfter{strings.NewReader(content), func() { <-back.Done() }})
		install := <-b.Consumer()
		if got, err := io.ReadAll(install.Reader); err == nil {
			t.Fatalf("got %q; want an error", got)
		}
		install.Respond(&raft.InstallSnapshotResponse{}, nil)
	})
}
