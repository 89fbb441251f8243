package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

// A testPeer is a node that only opens and accepts streams.
type testPeer struct {
	*Peers
	dir     string
	port    *transport.Port
	streams chan *transport.Conn // accepted raft streams
	failed  chan error
	errs    chan error // errors of Accept
	log     *bytes.Buffer
	stop    func()
}

// A memberList is the membership that all peers in a test share.
type memberList struct {
	member.Table
	t       *testing.T
	servers map[string]raft.Server
}

func (r *memberList) set(at member.ServerAddress) {
	r.servers[at.ID] = raft.Server{ID: at.Server(), Address: at.Raft()}
	r.SetRaft(clustertest.StoppedRaft(r.t, slices.Collect(maps.Values(r.servers))...))
}

func newMemberList(t *testing.T) *memberList {
	return &memberList{t: t, servers: map[string]raft.Server{}}
}

// serverAddress returns the peer's address as a member.
func (p *testPeer) serverAddress() member.ServerAddress {
	return member.ServerAddress{Ref: p.Identity.Record().Ref, Address: p.Address}
}

// knows gives a peer its own view of one member.
func (p *testPeer) knows(t *testing.T, at member.ServerAddress) {
	own := newMemberList(t)
	own.set(at)
	p.Members = &own.Table
}

// startPeer starts a peer of a cluster ({} for none) with the data directory dir.
func startPeer(t *testing.T, dir, id string, cluster member.ClusterID, known *memberList) *testPeer {
	t.Helper()
	me, err := datadir.Open(dir, id)
	require.NoError(t, err)
	t.Cleanup(func() { me.Close() })
	next := me.Record()
	next.Cluster = cluster
	require.NoError(t, me.Save(next))
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	p := &testPeer{
		dir: dir, port: port, streams: make(chan *transport.Conn, 9), failed: make(chan error, 9), errs: make(chan error, 9),
		log: new(bytes.Buffer),
	}
	p.Peers = New(Options{
		Identity: me, Address: port.Addr().String(), Key: []byte("0123456789abcdef"), Members: &known.Table,
		Fail: func(err error) { p.failed <- err }, Logger: slog.New(slog.NewTextHandler(p.log, nil)),
	})
	ctx, cancel := context.WithCancel(t.Context())
	listener := port.NodeListener()
	var parts sync.WaitGroup
	parts.Go(func() {
		for {
			nc, err := listener.Accept()
			if err != nil {
				return
			}
			parts.Go(func() {
				c, err := p.Accept(ctx, nc)
				switch {
				case err != nil:
					p.errs <- err
				case c.Kind == transport.KindControl:
					_ = p.Respond(ctx, c, func(Request) Reply { return Reply{From: p.SelfReport()} })
				default:
					p.streams <- c
				}
			})
		}
	})
	var once sync.Once
	p.stop = func() {
		once.Do(func() {
			cancel()
			port.Close()
			parts.Wait()
			close(p.streams)
		})
	}
	t.Cleanup(func() {
		p.stop()
		for c := range p.streams {
			c.Close()
		}
	})
	return p
}

func (p *testPeer) open(t *testing.T, to *testPeer) error {
	t.Helper()
	c, err := p.Dial(t.Context(), transport.KindRaft, to.Address)
	if err == nil {
		c.Close()
	}
	return err
}

func TestPeersOfOneCluster(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	if err := a.open(t, b); err != nil { // neither is in the member list yet
		t.Fatal(err)
	}
	for _, p := range []*testPeer{a, b} {
		known.set(p.serverAddress())
	}
	require.NoError(t, errors.Join(a.open(t, b), b.open(t, a)))
	if c := <-b.streams; c.Peer.ID != "a" || c.Kind != transport.KindRaft {
		t.Fatalf("got %v, %v; want a Raft stream from a", c.Peer, c.Kind)
	} else {
		c.Close()
	}

	// The membership has b at another address, so a does not talk to it.
	moved := b.serverAddress()
	moved.Address = "127.0.0.1:1"
	known.set(moved)
	clustertest.WantError(t, a.open(t, b), "but is a member at 127.0.0.1:1")
}

// A node outside a peer's configuration is accepted, since that peer might be behind. But its data
// directory is never mistaken for the one configured under its ID.
func TestReplacedPeer(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	other := b.serverAddress()
	other.Instance.Hi++
	known.set(other)
	assert.NoError(t, b.open(t, a))
	_, err := a.DialAt(t.Context(), transport.KindRaft, other)
	clustertest.WantError(t, err, fmt.Sprintf("node %s responded at %s, where node %s was expected",
		b.serverAddress().Ref, b.Address, other.Ref))
	if len(a.failed)+len(b.failed) > 0 {
		t.Error("a peer was refused for good")
	}
}

func TestPeersOfNoCluster(t *testing.T) {
	known := newMemberList(t)
	inside := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	empty := startPeer(t, t.TempDir(), "b", member.ClusterID{}, known)
	clustertest.WantError(t, inside.open(t, empty), "it is not a member of a cluster yet")
	clustertest.WantError(t, empty.open(t, inside),
		"it is a member of cluster 01000000000000000000000000000000, and this node has not joined a cluster")
	c, err := empty.Dial(t.Context(), transport.KindControl, inside.Address)
	if err != nil {
		t.Fatal("control streams are for all:", err)
	}
	c.Close()
}

// An acceptor that cannot dial back refuses the peer, but might accept it later.
func TestPeersDialBack(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	right := b.Address
	b.Address = "127.0.0.1:1"
	clustertest.WantError(t, b.open(t, a), "cannot reach 127.0.0.1:1, the advertised address of node b")
	b.Address = "nowhere"
	clustertest.WantError(t, b.open(t, a), "cannot dial back")
	if len(b.failed) > 0 {
		t.Fatal("that is not final:", <-b.failed)
	}
	b.Address = right
	require.NoError(t, b.open(t, a))
	// It announces the acceptor's address, or a third node's. That could be a DNS name that is
	// about to be updated.
	b.Address = a.Address
	clustertest.WantError(t, b.open(t, a), "finds another node at "+a.Address)
	c := startPeer(t, t.TempDir(), "c", member.ClusterID{1}, known)
	c.Address = right
	clustertest.WantError(t, c.open(t, a), "finds another node at "+right)
	if len(b.failed)+len(c.failed) > 0 {
		t.Error("that is not final")
	}
}

// A restarted node is a new process, and is dialed back again.
func TestPeersRestart(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	require.NoError(t, b.open(t, a))
	before := b.Boot
	b.Boot = member.Instance(backend.NewNonce())
	require.NoError(t, b.open(t, a))
	// A copy of its directory announces the old boot ID and the same address.
	dir := filepath.Join(t.TempDir(), "copy")
	clustertest.CopyDir(t, b.dir, dir)
	clone := startPeer(t, dir, "b", member.ClusterID{1}, known)
	clone.Boot, clone.Address = before, b.Address
	clustertest.WantError(t, clone.open(t, a), "finds another process")
}

func TestPeersWithAnotherKey(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	b.key = transport.NewKey([]byte("fedcba9876543210"))
	for range 3 {
		require.ErrorIs(t, b.open(t, a), transport.ErrKey)
		require.ErrorIs(t, <-a.errs, transport.ErrKey)
	}
	if n := strings.Count(a.log.String(), "refused a peer"); n != 1 {
		t.Fatalf("logged %d times:\n%s", n, a.log)
	}
}

// A peer that closes its port while it dials causes no warning, unless it dials again.
func TestPeerThatStops(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	b.Address = "127.0.0.1:1"
	for attempt, want := range []int{0, 1, 1} {
		clustertest.WantError(t, b.open(t, a), "cannot reach")
		<-a.errs
		if got := strings.Count(a.log.String(), "refused a peer"); got != want {
			t.Fatalf("got %d warnings after %d attempts; want %d", got, attempt+1, want)
		}
	}
}

func TestPreambles(t *testing.T) {
	var buf bytes.Buffer
	said := NodeReport{
		Boot: member.Instance{Hi: 3, Lo: 4}, Address: "127.0.0.1:1", Level: 2, MoveState: MoveState{5, true, false, 0},
	}
	require.NoError(t, writePreamble(&buf, said))
	buf.WriteString("what follows")
	var got NodeReport
	if err := readPreamble(&buf, &got); err != nil || !reflect.DeepEqual(got, said) {
		t.Fatalf("got %v, %v; want %v", got, err, said)
	}
	if buf.String() != "what follows" {
		t.Fatalf("read too far: %q is left", buf.String())
	}
	require.ErrorIs(t, writePreamble(io.Discard, strings.Repeat("x", preambleSizeMax)), errBadMessage)
	if err := writePreamble(io.Discard, func() {}); err == nil {
		t.Fatal("wrote a function")
	}
	for name, bytes := range map[string]string{
		"nothing": "", "half a size": "\x01", "half a note": "\x05\x00{", "too long": "\xff\xff", "no JSON": "\x01\x00{",
	} {
		if err := readPreamble(strings.NewReader(bytes), &got); err == nil {
			t.Errorf("%s: read", name)
		}
	}
}

// After the handshake, a peer sends nothing, or garbage.
func TestPeersThatDoNotAnnounce(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	for _, nonsense := range []string{"", "\x02\x00[]", "\xff\xff"} {
		me := b.Identity.Transport()
		c, err := transport.Dial(t.Context(), a.Network, a.Address, transport.KindForward, me, b.key, nil, nil)
		require.NoError(t, err)
		if _, err := io.WriteString(c, nonsense); err != nil {
			t.Fatal(err)
		}
		_ = c.Conn.(interface{ CloseWrite() error }).CloseWrite()
		clustertest.WantError(t, <-a.errs, "forward stream from node b")
		c.Close()
	}
	// An acceptor closes the connection instead of responding.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		nc, err := l.Accept()
		if err != nil {
			return
		}
		if c, err := transport.Accept(t.Context(), nc, b.Identity.Transport, b.key, nil); err == nil {
			c.Close()
		}
	}()
	_, err = a.Dial(t.Context(), transport.KindRaft, l.Addr().String())
	clustertest.WantError(t, err, "announce to node b")
	<-done
}

// An announcement applies only to the data directory in the handshake. A peer cannot impersonate
// another node by announcing that node's instance and address.
func TestAnnouncementIsBoundToHandshake(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	for _, c := range []struct {
		what     string
		instance api.Nonce
		taken    bool
	}{
		{"itself", b.Identity.Transport().Instance, true}, {"another of its name", api.Nonce{Hi: 1, Lo: 2}, false},
	} {
		me := b.Identity.Transport()
		me.Instance = c.instance
		conn, err := transport.Dial(t.Context(), a.Network, a.Address, transport.KindRaft, me, a.key, nil, nil)
		require.NoError(t, err)
		said := announcement{b.stamp(), b.SelfReport()}
		var verdict Refusal
		require.NoError(t, errors.Join(writePreamble(conn, said), readPreamble(conn, &verdict)))
		taken := verdict == (Refusal{})
		if taken != c.taken {
			t.Errorf("%s, with the announcement of b: %+v", c.what, verdict)
		}
		conn.Close()
		if taken {
			(<-a.streams).Close()
		} else {
			<-a.errs
		}
	}
}

// The network delays a membership step until its sender has given up, and retried it.
//
//fault:control-request-outlives-its-sender
func TestLateRequestIsNotHandled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer there.Close()
		done := make(chan error, 1)
		go func() { done <- new(Peers).Respond(t.Context(), &transport.Conn{Conn: here}, nil) }()
		time.Sleep(AddMemberTimeout)
		require.ErrorIs(t, writeJSON(&transport.Conn{Conn: there}, frameRequest, Request{Kind: RequestChange}),
			io.ErrClosedPipe)
		require.ErrorIs(t, <-done, os.ErrDeadlineExceeded)
	})
}
