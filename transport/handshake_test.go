package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

var (
	someKey  = NewKey([]byte("sixteen bytes or"))
	otherKey = NewKey([]byte("sixteen other bs"))
	cluster1 = [16]byte{1, 2, 3}
	cluster2 = [16]byte{1, 2, 4}
	nodeA    = Identity{Cluster: cluster1, ID: "a", Instance: api.Nonce{Hi: 1, Lo: 2}}
	nodeB    = Identity{Cluster: cluster1, ID: "b", Instance: api.Nonce{Hi: 3, Lo: 4}}
)

func fixedIdentity(id Identity) func() Identity { return func() Identity { return id } }

// handshakeResult is what both sides of a handshake return.
type handshakeResult struct {
	dialed, accepted   *Conn
	dialErr, acceptErr error
}

func (e handshakeResult) close() {
	for _, c := range []*Conn{e.dialed, e.accepted} {
		if c != nil {
			_ = c.Close()
		}
	}
}

// participant is one node in a handshake.
type participant struct {
	id    Identity
	key   Key
	want  func(Identity) error
	admit func(Kind, Identity) error
}

// handshakeOver performs a handshake over two ends of a connection.
func handshakeOver(dialer, acceptor net.Conn, a, b participant) (e handshakeResult) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.accepted, e.acceptErr = Accept(context.Background(), acceptor, fixedIdentity(b.id), b.key, b.admit)
	}()
	e.dialed, e.dialErr = Connect(context.Background(), dialer, KindForward, a.id, a.key, a.want)
	<-done
	return e
}

func handshake(a, b participant) handshakeResult {
	x, y := net.Pipe()
	return handshakeOver(x, y, a, b)
}

// Both sides learn the other's identity, and data sent right after the handshake arrives on the
// stream.
func TestHandshake(t *testing.T) {
	var asked []any
	e := handshake(
		participant{id: nodeA, key: someKey, want: func(peer Identity) error { asked = append(asked, peer); return nil }},
		participant{
			id: nodeB, key: someKey, admit: func(k Kind, peer Identity) error { asked = append(asked, k, peer); return nil },
		})
	defer e.close()
	if e.dialErr != nil || e.acceptErr != nil {
		t.Fatalf("got %v, %v; want success on both sides", e.dialErr, e.acceptErr)
	}
	if e.dialed.Peer != nodeB || e.accepted.Peer != nodeA || e.dialed.Kind != KindForward ||
		e.accepted.Kind != KindForward {
		t.Errorf("got %+v %+v; want each side to know the other, and the stream's kind", e.dialed, e.accepted)
	}
	if !slices.Equal(asked, []any{KindForward, nodeA, nodeB}) {
		t.Errorf("asked about %v", asked)
	}
	go func() { _ = NewFrameWriter(e.dialed).Write(1, []byte("first")) }()
	if _, payload, err := NewFrameReader(e.accepted).Read(); err != nil || string(payload) != "first" {
		t.Errorf("got %q, %v; want %q", payload, err, "first")
	}
}

// No deadline remains after the handshake: a stream can stay idle indefinitely.
func TestNoDeadlineLeft(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, p *Port, l *pipeListener) {
		nodes, resp := p.NodeListener(), p.Listener(RESP)
		accepted := make(chan net.Conn)
		go func() {
			nc, _ := nodes.Accept()
			c, err := Accept(context.Background(), nc, fixedIdentity(nodeB), someKey, nil)
			assert.NoError(t, err)
			accepted <- c
		}()
		node, err := Connect(context.Background(), l.dial(), KindRaft, nodeA, someKey, nil)
		require.NoError(t, err)
		client := l.dial()
		_, _ = io.WriteString(client, "*")
		served, _ := resp.Accept()
		_, _ = io.ReadFull(served, make([]byte, 1))
		for _, stream := range [][2]net.Conn{{node, <-accepted}, {client, served}} {
			go func() {
				time.Sleep(time.Hour)
				_, _ = io.WriteString(stream[0], "late")
				_, _ = io.ReadFull(stream[0], make([]byte, 4))
				_ = stream[0].Close()
			}()
			text := make([]byte, 4)
			if _, err := io.ReadFull(stream[1], text); err != nil {
				t.Error(err)
			}
			if _, err := stream[1].Write(text); err != nil {
				t.Error(err)
			}
			_ = stream[1].Close()
		}
	})
}

// Dial works with a real port, for each kind of stream, with and without a key.
func TestDial(t *testing.T) {
	p := openPort(t, Options{})
	nodes := p.NodeListener()
	for _, kind := range []Kind{KindRaft, KindForward, KindControl} {
		for _, key := range []Key{someKey, {}} {
			done := make(chan *Conn)
			go func() {
				nc, err := nodes.Accept()
				assert.NoError(t, err)
				c, err := Accept(context.Background(), nc, fixedIdentity(nodeB), key, nil)
				assert.NoError(t, err)
				done <- c
			}()
			c, err := Dial(context.Background(), TCP{}, p.Addr().String(), kind, nodeA, key, nil, nil)
			require.NoError(t, err)
			accepted := <-done
			if accepted.Kind != kind || c.Peer != nodeB {
				t.Errorf("got %+v, %+v; want the stream's kind, and the peer b", accepted, c)
			}
			if len(p.pending.order) != 0 {
				t.Error("the connection is still pending after the handshake")
			}
			_, _ = c.Close(), accepted.Close()
		}
	}
	address := p.Addr().String()
	_ = p.Close()
	if _, err := Dial(context.Background(), TCP{}, address, KindRaft, nodeA, someKey, nil, nil); err == nil {
		t.Error("dialed a closed port")
	}
}

// With different keys both sides return ErrKey.
func TestWrongKey(t *testing.T) {
	asked := func(Kind, Identity) error { t.Error("admit was called for a peer without the key"); return nil }
	for _, keys := range [][2]Key{{someKey, otherKey}, {{}, someKey}, {someKey, {}}} {
		e := handshake(participant{id: nodeA, key: keys[0]}, participant{id: nodeB, key: keys[1], admit: asked})
		if !errors.Is(e.dialErr, ErrKey) || !errors.Is(e.acceptErr, ErrKey) {
			t.Errorf("got %v; %v; want ErrKey on both sides", e.dialErr, e.acceptErr)
		}
		e.close()
	}
}

// The dialer gets the reason for a refusal.
//
//fault:clusters-merge
func TestRefused(t *testing.T) {
	other := nodeA
	other.Cluster = cluster2
	unassigned := nodeA
	unassigned.Cluster = [16]byte{}
	removed := errors.New("node a was removed")
	long := errors.New(strings.Repeat("é", ReasonSizeMax) + "\x00\xff")
	for name, c := range map[string]struct {
		a      Identity
		admit  error
		reason string // "" means admitted
		kind   error
	}{
		"wrong cluster":   {a: other, reason: "01020300000000000000000000000000", kind: ErrCluster},
		"no cluster yet":  {a: unassigned},
		"by the acceptor": {a: nodeA, admit: removed, reason: removed.Error(), kind: removed},
		"at length":       {a: nodeA, admit: long, reason: strings.Repeat("é", ReasonSizeMax/2), kind: long},
	} {
		e := handshake(participant{id: c.a, key: someKey},
			participant{id: nodeB, key: someKey, admit: func(Kind, Identity) error { return c.admit }})
		e.close()
		if c.reason == "" {
			if e.dialErr != nil || e.acceptErr != nil {
				t.Errorf("%s: got %v; %v; want success on both sides", name, e.dialErr, e.acceptErr)
			}
			continue
		}
		var refused *RefusedError
		if !errors.As(e.dialErr, &refused) || refused.Peer != nodeB || !strings.Contains(refused.Error(), c.reason) {
			t.Errorf("%s: dialer got %v; want a refusal by %v with %q", name, e.dialErr, nodeB, c.reason)
		}
		if !errors.Is(e.acceptErr, c.kind) {
			t.Errorf("%s: acceptor got %v; want %v", name, e.acceptErr, c.kind)
		}
	}
}

// A node that dials itself, or a copy of its data directory, gets ErrSelf.
func TestSelf(t *testing.T) {
	e := handshake(participant{id: nodeA, key: someKey}, participant{id: nodeA, key: someKey})
	if !errors.Is(e.dialErr, ErrSelf) || !errors.Is(e.acceptErr, ErrSelf) {
		t.Errorf("got %v; %v; want ErrSelf on both sides", e.dialErr, e.acceptErr)
	}
	if errors.Is(e.dialErr, ErrCopy) {
		t.Error("a process took itself for a copy")
	}
	other := nodeA
	other.Boot.Lo++
	e = handshake(participant{id: nodeA, key: someKey}, participant{id: other, key: someKey})
	if !errors.Is(e.dialErr, ErrCopy) {
		t.Errorf("got %v from another process; want ErrCopy", e.dialErr)
	}
}

// Another node has this node's ID. It has its own disk and could bootstrap a cluster from it, so it
// is not mistaken for this node.
func TestSameIDIsNotSelf(t *testing.T) {
	namesake := nodeA
	namesake.Instance.Lo++
	e := handshake(participant{id: nodeA, key: someKey}, participant{id: namesake, key: someKey})
	defer e.close()
	if e.dialErr != nil || e.acceptErr != nil {
		t.Errorf("got %v; %v; want success on both sides", e.dialErr, e.acceptErr)
	}
}

// The dialer can reject the peer.
func TestDialerRejectsPeer(t *testing.T) {
	unwanted := errors.New("not b")
	e := handshake(participant{
		id: nodeA, key: someKey, want: func(Identity) error { return unwanted },
	}, participant{id: nodeB, key: someKey})
	defer e.close()
	if !errors.Is(e.dialErr, unwanted) || e.dialed != nil {
		t.Errorf("got %v; want the dialer's own error, and no stream", e.dialErr)
	}
	if e.accepted != nil { // nil if the acceptor has already noticed
		if _, err := e.accepted.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the acceptor reads %v", err)
		}
	}
}

// An attacker without the key cannot authenticate by reflecting a dialer's own messages.
func TestReflection(t *testing.T) {
	x, y := net.Pipe()
	go func() {
		defer y.Close()
		opening := make([]byte, len(nodeMagic)+1)
		_, _ = io.ReadFull(y, opening)
		helloBytes, _ := readMessage(y)
		h, _ := decodeHello(helloBytes)
		_ = writeMessage(y, "", appendChallenge(nil, &challenge{random: h.random}))
		proof, _ := readMessage(y)
		forged := appendAdmission(nil, &admission{code: admissionGranted, identity: nodeB})
		_ = writeMessage(y, "", append(forged, proof...))
	}()
	_, err := Connect(context.Background(), x, KindRaft, nodeA, someKey, nil)
	assert.ErrorIs(t, err, ErrKey)
}

// Replaying the messages of an admitted dialer fails, and reveals nothing about the acceptor.
func TestReplay(t *testing.T) {
	x, y := net.Pipe()
	record := &recorder{Conn: x}
	e := handshakeOver(record, y, participant{id: nodeA, key: someKey}, participant{id: nodeB, key: someKey})
	e.close()
	if e.acceptErr != nil || len(record.written) < 2*randomSize {
		t.Fatalf("got %v; want a recorded handshake that succeeds", e.acceptErr)
	}
	attacker, acceptor := net.Pipe()
	seen := make(chan []byte)
	go func() { _, _ = attacker.Write(record.written) }()
	go func() { all, _ := io.ReadAll(attacker); seen <- all }()
	secret := nodeB
	secret.ID = "a-name-to-be-kept"
	admitted, err := Accept(context.Background(), acceptor, fixedIdentity(secret), someKey, nil)
	if !errors.Is(err, ErrKey) {
		t.Errorf("the replay gave %v", err)
		_ = admitted.Close()
	}
	if all := <-seen; bytes.Contains(all, []byte(secret.ID)) || bytes.Contains(all, secret.Cluster[:3]) {
		t.Errorf("the attacker saw %q", all)
	}
	_ = attacker.Close()
}

// recorder is a connection that records all data written to it.
type recorder struct {
	net.Conn
	written []byte
}

func (r *recorder) Write(b []byte) (int, error) {
	r.written = append(r.written, b...)
	return r.Conn.Write(b)
}

// corruptingConn changes one byte of the data written to it.
type corruptingConn struct {
	net.Conn
	offset int // of the byte to change, from the next write
}

func (f *corruptingConn) Write(b []byte) (int, error) {
	if f.offset >= 0 && f.offset < len(b) {
		b = bytes.Clone(b)
		b[f.offset] ^= 0x01
	}
	f.offset -= len(b)
	return f.Conn.Write(b)
}

// If any single byte is changed in transit, the receiver returns an error.
func TestTampering(t *testing.T) {
	count := func(dialer bool) int {
		x, y := net.Pipe()
		rx, ry := &recorder{Conn: x}, &recorder{Conn: y}
		e := handshakeOver(rx, ry, participant{id: nodeA, key: someKey}, participant{id: nodeB, key: someKey})
		e.close()
		if dialer {
			return len(rx.written)
		}
		return len(ry.written)
	}
	for _, dialer := range []bool{true, false} {
		for at := range count(dialer) {
			synctest.Test(t, func(t *testing.T) { // virtual time: after a larger length the reader waits until its deadline
				x, y := net.Pipe()
				if dialer {
					x = &corruptingConn{Conn: x, offset: at}
				} else {
					y = &corruptingConn{Conn: y, offset: at}
				}
				e := handshakeOver(x, y, participant{id: nodeA, key: someKey}, participant{id: nodeB, key: someKey})
				e.close()
				if receiver := map[bool]error{true: e.acceptErr, false: e.dialErr}[dialer]; receiver == nil {
					t.Errorf("byte %d changed (sent by the dialer: %v): no error", at, dialer)
				}
			})
		}
	}
}

// Neither side waits longer than HandshakeTimeout, even if the peer trickles bytes.
func TestSilentPeers(t *testing.T) {
	for name, half := range map[string]struct {
		opening string // sent by the other side: the start of a message of 1,023 bytes
		run     func(net.Conn) error
	}{
		"Connect": {"\xff\x03", func(nc net.Conn) error {
			_, err := Connect(context.Background(), nc, KindRaft, nodeA, someKey, nil)
			return err
		}},
		"Accept": {"LKD1R\xff\x03", func(nc net.Conn) error {
			_, err := Accept(context.Background(), nc, fixedIdentity(nodeB), someKey, nil)
			return err
		}},
	} {
		for _, drip := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				x, y := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, y) }()
				go func() {
					for i := 0; drip; i++ {
						time.Sleep(300 * time.Millisecond)
						text := []byte{0}
						if i < len(half.opening) {
							text[0] = half.opening[i]
						}
						if _, err := y.Write(text); err != nil {
							return
						}
					}
				}()
				start := time.Now()
				err := half.run(x)
				if err == nil || time.Since(start) != HandshakeTimeout {
					t.Errorf("%s, slow peer %v: %v after %v", name, drip, err, time.Since(start))
				}
				_ = y.Close()
				time.Sleep(2 * time.Second) // virtual time for the writing goroutine to exit
			})
		}
	}
}

// Canceling the context aborts the handshake immediately.
func TestHandshakeContext(t *testing.T) {
	why := errors.New("enough")
	ctx, cancel := context.WithCancelCause(context.Background())
	x, y := net.Pipe()
	defer y.Close()
	go func() {
		_, _ = io.ReadFull(y, make([]byte, 5))
		cancel(why)
	}()
	_, err := Connect(ctx, x, KindRaft, nodeA, someKey, nil)
	assert.ErrorIs(t, err, why)
	if _, err := x.Write([]byte{1}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("the connection was left open: %v", err)
	}
}

// Accept fails if the port has closed the connection during the handshake.
func TestEvictedDuringHandshake(t *testing.T) {
	p := openPort(t, Options{})
	nodes := p.NodeListener()
	dialed := make(chan error)
	go func() {
		c, err := Dial(context.Background(), TCP{}, p.Addr().String(), KindRaft, nodeA, someKey, nil, nil)
		if c != nil {
			_ = c.Close()
		}
		dialed <- err
	}()
	nc, err := nodes.Accept()
	require.NoError(t, err)
	_, err = Accept(context.Background(), nc, fixedIdentity(nodeB), someKey, func(Kind, Identity) error {
		p.pending.closeAll()
		return nil
	})
	if err == nil {
		t.Error("accepted on a closed connection")
	}
	<-dialed
}

// Invalid arguments are found before anything is sent.
func TestProgrammerErrors(t *testing.T) {
	withoutID := nodeA
	withoutID.ID = ""
	for _, c := range []struct {
		kind Kind
		me   Identity
	}{{KindRaft, withoutID}, {'X', nodeA}, {0, nodeA}} {
		x, y := net.Pipe()
		sent := make(chan []byte)
		go func() { all, _ := io.ReadAll(y); sent <- all }()
		if _, err := Connect(context.Background(), x, c.kind, c.me, someKey, nil); err == nil {
			t.Errorf("no error for %+v", c)
		}
		if all := <-sent; len(all) > 0 {
			t.Errorf("%+v: sent %q", c, all)
		}
	}
	if e := handshake(participant{id: nodeA, key: someKey}, participant{id: withoutID, key: someKey}); e.dialErr == nil ||
		e.acceptErr == nil {
		t.Error("an acceptor without an id was accepted")
	}
}

// remoteConn is a connection that claims a remote peer.
type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7600} }

// Without a key only loopback connections are allowed.
func TestNoKey(t *testing.T) {
	x, _ := net.Pipe()
	_, y := net.Pipe()
	_, err := Connect(context.Background(), remoteConn{x}, KindRaft, nodeA, Key{}, nil)
	assert.ErrorIs(t, err, errNoKey)
	if _, err := Accept(context.Background(), remoteConn{y}, fixedIdentity(nodeB), NewKey(nil), nil); !errors.Is(err,
		errNoKey) {
		t.Errorf("got %v; want errNoKey", err)
	}
}

// Both sides learn that the other has another version, even if only its hash differs.
func TestVersions(t *testing.T) {
	x, y := net.Pipe()
	go func() {
		h := appendHello(nil, &hello{identity: nodeA})
		h[api.FormatSize-1]++
		_ = writeMessage(x, nodeMagic+"R", h)
		answer, _ := readMessage(x)
		if err := api.CheckEncodedFormat(answer); err != nil {
			t.Errorf("answered %x, want this build's version first", answer)
		}
	}()
	_, err := Accept(context.Background(), y, fixedIdentity(nodeB), someKey, nil)
	if !errors.Is(err, ErrHandshake) || !errors.Is(err, api.ErrFormat) || !strings.Contains(err.Error(), "same build") {
		t.Errorf("%v, want a refusal of the format version, with advice", err)
	}
	_ = x.Close()
}

func TestPeekDialer(t *testing.T) {
	body := appendHello(nil, &hello{identity: nodeA})
	stream := "LKD1R" + string([]byte{byte(len(body)), 0}) + string(body)
	for text, want := range map[string]string{
		stream: nodeA.ID, stream[:20]: "", "LKD1": "", "LKD1R\x00\x00": "", "LKD1R\xff\xff": "", "GET / HTTP/1.1": "",
	} {
		r := bufio.NewReader(bytes.NewBufferString(text))
		if got := PeekDialer(r); got != want || r.Buffered() != len(text) {
			t.Errorf("%q: got %q with %d bytes left, want %q with all", text, got, r.Buffered(), want)
		}
	}
}

// Garbage yields ErrHandshake, and an oversized message is not read.
func TestGarbage(t *testing.T) {
	good := appendHello(nil, &hello{identity: nodeA})
	message := func(b []byte) string { return string([]byte{byte(len(b)), byte(len(b) >> 8)}) + string(b) }
	noID := appendHello(nil, &hello{})
	notText := bytes.Clone(good)
	notText[len(notText)-1] = 0xff
	for name, text := range map[string]string{
		"another magic": "LKD2R" + message(good),
		"another kind":  "LKD1x" + message(good),
		"too large":     "LKD1R\xff\xff",
		"too short":     "LKD1R" + message(good[:40]),
		"too long":      "LKD1R" + message(append(bytes.Clone(good), 0)),
		"empty":         "LKD1R" + message(nil),
		"no id":         "LKD1R" + message(noID),
		"not text":      "LKD1R" + message(notText),
	} {
		x, y := net.Pipe()
		go func() {
			_, _ = io.WriteString(x, text)
			_, _ = io.Copy(io.Discard, x)
		}()
		if _, err := Accept(context.Background(), y, fixedIdentity(nodeB), someKey, nil); !errors.Is(err, ErrHandshake) {
			t.Errorf("%s: got %v; want ErrHandshake", name, err)
		}
		_ = x.Close()
	}
}

func TestStrings(t *testing.T) {
	unassigned := nodeA
	unassigned.Cluster = [16]byte{}
	got := fmt.Sprint(nodeA, unassigned, KindRaft, KindForward, KindControl, Kind('x'))
	want := "a of cluster 01020300000000000000000000000000 a of no cluster raft forward control kind 0x78"
	if got != want {
		t.Errorf("got %v; want %v", got, want)
	}
	for _, format := range []string{"%v", "%+v", "%#v", "%s"} {
		if s := fmt.Sprintf(format, someKey); s != "key" {
			t.Errorf("%s prints %q", format, s)
		}
	}
	if (Key{}).String() != "no key" || NewKey(nil) != (Key{}) || someKey == otherKey {
		t.Error("keys")
	}
}

// No bytes from a peer without the key are admitted or make an acceptor panic.
func FuzzAccept(f *testing.F) {
	opening := []byte(nodeMagic + "F")
	h := appendHello(nil, &hello{identity: nodeA})
	whole := append(opening, byte(len(h)), 0)
	whole = append(append(whole, h...), proofSize, 0)
	f.Add(append(whole, make([]byte, proofSize)...))
	f.Add([]byte("LKD1R\xff\xff"))
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _, err := acceptHandshake(&scriptedConn{in: bytes.NewReader(text)}, fixedIdentity(nodeB), someKey,
			func(Kind, Identity) error {
				t.Error("admitted")
				return nil
			})
		if err == nil {
			t.Error("admitted")
		}
	})
}

// A dialer accepts no response from a peer without the key.
func FuzzDialed(f *testing.F) {
	c := appendChallenge(nil, &challenge{})
	v := appendAdmission(nil, &admission{code: admissionRefused, identity: nodeB, reason: "no"})
	text := append([]byte{byte(len(c)), 0}, c...)
	text = append(text, byte(len(v)+proofSize), 0)
	text = append(text, v...)
	f.Add(append(text, make([]byte, proofSize)...))
	f.Fuzz(func(t *testing.T, text []byte) {
		peer, err := dialHandshake(&scriptedConn{in: bytes.NewReader(text)}, KindRaft, nodeA, someKey)
		var refused *RefusedError
		if err == nil || peer != (Identity{}) || errors.As(err, &refused) {
			t.Errorf("accepted %v, %v", peer, err)
		}
	})
}

// Decoders do not panic, and accept only what an encoder writes.
func FuzzMessages(f *testing.F) {
	f.Add(appendHello(nil, &hello{identity: nodeA}))
	f.Add(appendAdmission(nil, &admission{code: admissionWrongKey}))
	f.Add(append(appendAdmission(nil, &admission{code: admissionRefused, identity: nodeB, reason: "no"}),
		make([]byte, proofSize)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := decodeHello(b); err == nil && !bytes.Equal(appendHello(nil, &h), b) {
			t.Errorf("hello %x", b)
		}
		if c, err := decodeChallenge(b); err == nil && !bytes.Equal(appendChallenge(nil, &c), b) {
			t.Errorf("challenge %x", b)
		}
		v, proved, err := decodeAdmission(b)
		if err != nil {
			return
		}
		again := appendAdmission(nil, &v)
		if v.code != admissionWrongKey {
			if !bytes.Equal(again, proved) {
				t.Errorf("proved %x of %x", proved, b)
			}
			again = append(again, v.proof[:]...)
		}
		if !bytes.Equal(again, b) {
			t.Errorf("admission %x", b)
		}
	})
}

// scriptedConn is a connection whose incoming data is known in advance.
type scriptedConn struct {
	net.Conn
	in *bytes.Reader
}

func (s *scriptedConn) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s *scriptedConn) Write(b []byte) (int, error) { return len(b), nil }

// A dialer does not use a stream to a node of another cluster, even if the acceptor has admitted
// it: the acceptor may run an older or faulty release that does not compare clusters.
//
//fault:clusters-merge
func TestAdmittedByAnotherCluster(t *testing.T) {
	other := nodeB
	other.Cluster = cluster2
	x, y := net.Pipe()
	go func() {
		defer y.Close()
		opening := make([]byte, len(nodeMagic)+1)
		_, _ = io.ReadFull(y, opening)
		helloBytes, _ := readMessage(y)
		challengeBytes := appendChallenge(nil, &challenge{random: newRandom()})
		_ = writeMessage(y, "", challengeBytes)
		proof, _ := readMessage(y)
		admitted := appendAdmission(nil, &admission{code: admissionGranted, identity: other})
		_ = writeMessage(y, "",
			append(admitted, someKey.prove(roleAcceptor, opening, helloBytes, challengeBytes, proof, admitted)...))
	}()
	_, err := Connect(context.Background(), x, KindRaft, nodeA, someKey, nil)
	assert.ErrorIs(t, err, ErrCluster)
}

// A recording of an acceptor does not convince the next dialer.
func TestReplayToDialer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		record := &recorder{Conn: y}
		e := handshakeOver(x, record, participant{id: nodeA, key: someKey}, participant{id: nodeB, key: someKey})
		e.close()
		require.NoError(t, e.dialErr)
		_, err := dialHandshake(&scriptedConn{in: bytes.NewReader(record.written)}, KindForward, nodeA, someKey)
		assert.ErrorIs(t, err, ErrKey)
	})
}
